// An `Agent` of the OpenAI Agents SDK.

import { runContext } from '../../program/lending.js';
import { loaded } from '../../program/libraries.js';
import { approves } from '../people.js';
import { converseAbout } from '../turns.js';

/** @type {import('./index.js').Recogniser} */
export function openAiAgent(agent) {
  /** @type {any[]} */
  const libraries = [...loaded.values()];
  const { run } =
    libraries.find(({ Agent, Runner }) => Runner && Agent && agent instanceof Agent) ?? {};
  if (!run) return undefined;

  /** @param {any[]} messages */
  async function ask(messages) {
    let result = await run(agent, messages.map(itemOf), { context: runContext() });
    while (result.interruptions?.length > 0) {
      for (const item of result.interruptions) {
        const { name, arguments: given } = item.rawItem;
        result.state[approves(name, given) ? 'approve' : 'reject'](item);
      }
      result = await run(agent, result.state);
    }
    return { result: result.finalOutput, history: result.history };
  }
  return (data, event) => converseAbout(data, event, ask);
}

/** @type {(message: any) => object} The SDK takes an earlier answer only in the form in which it has made it. */
const itemOf = (message) =>
  message.role === 'assistant' && typeof message.content === 'string'
    ? {
        role: 'assistant',
        status: 'completed',
        content: [{ type: 'output_text', text: message.content }],
      }
    : message;
