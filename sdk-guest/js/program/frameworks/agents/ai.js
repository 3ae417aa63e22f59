// A `ToolLoopAgent` of the AI SDK, or its `Experimental_Agent`.

import { withoutItemIds } from '../../items.js';
import { warnOfUses } from '../context.js';
import { approves } from '../people.js';
import { converseAbout } from '../turns.js';

/** @type {import('./index.js').Recogniser} */
export function aiAgent(agent) {
  if (!agent.settings?.model || !agent.generate) return undefined;
  const { experimental_context: context, prepareCall, prepareStep } = agent.settings;
  if (!(context ?? prepareCall ?? prepareStep)) warnOfUses('experimental_context', /^/);

  /** @type {(messages: unknown[]) => Promise<{ result: unknown, history: unknown[] }>} */
  async function ask(messages) {
    const result = await agent.generate({ messages });
    const history = [...messages, ...(result.responseMessages ?? result.response.messages)];
    /** @type {any[]} */
    const requests = result.content.filter(
      (/** @type {any} */ part) => part.type === 'tool-approval-request' && !part.isAutomatic,
    );
    if (requests.length === 0)
      return {
        result: agent.settings.output ? result.output : result.text,
        history: lasting(history),
      };
    const content = requests.map(({ approvalId, toolCall }) => ({
      type: 'tool-approval-response',
      approvalId,
      approved: approves(toolCall.toolName, toolCall.input),
    }));
    return ask([...history, { role: 'tool', content }]);
  }
  return (data, event) => converseAbout(data, event, ask);
}

/** @type {(messages: unknown[]) => unknown[]} A provider accepts earlier reasoning only with its id. */
const lasting = (messages) =>
  JSON.parse(JSON.stringify(messages, withoutItemIds), (key, value) =>
    key === 'content' && Array.isArray(value)
      ? value.filter((part) => part?.type !== 'reasoning')
      : value,
  );
