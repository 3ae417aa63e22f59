// An `Agent` of the OpenAI Agents SDK.

import { runContext } from '../../lending.js';
import { loaded } from '../../libraries.js';
import { watched } from '../context.js';
import { approves } from '../people.js';
import { itemOf } from '../session.js';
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
    let result = await run(agent, messages.map(itemOf), { context: watched(runContext()) });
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
