// An `Agent` of Mastra, or a `Mastra` with one agent.

import { Reject } from '../../../errors.js';
import { activation } from '../../activation.js';
import { conversation, newMessages } from '../../input.js';
import { program } from '../../source.js';
import { warnOfUses } from '../context.js';
import { Store } from '../mastra-storage.js';
import { approves } from '../people.js';
import { converseAbout } from '../turns.js';

/** @type {import('./index.js').Recogniser} */
export function mastraAgent(entry) {
  const agent = entry.getAgent && entry.getStorage ? onlyAgentOf(entry) : entry;
  if (!agent.hasOwnMemory || !agent.generate) return undefined;
  for (const word of ['requestContext', 'runtimeContext'])
    warnOfUses(word, /^\d*\??\.get\("([^"]+)"\)(?! (\?\?|\|\|))/);

  /** @type {(messages: unknown, options?: object) => Promise<{ result: unknown }>} */
  async function ask(messages, options) {
    let output = await agent.generate(messages, options);
    while (output.finishReason === 'suspended') {
      const { toolCallId, toolName, args } = output.suspendPayload;
      const decide = approves(toolName, args)
        ? 'approveToolCallGenerate'
        : 'declineToolCallGenerate';
      output = await agent[decide]({ ...options, runId: output.runId, toolCallId });
    }
    if (output.error) throw output.error;
    if (output.tripwire)
      throw new Reject(`a processor has stopped the agent: ${output.tripwire.reason}`);
    return { result: output.object ?? output.text };
  }

  return async (data, event) => {
    const memory = await agent.getMemory();
    if (!memory || !Store || typeof data !== 'string') return converseAbout(data, event, ask);
    // The agent's file may be the source, without the `Mastra` that has the storage.
    if (!memory.hasOwnStorage) memory.setStorage(new Store());
    const thread = event.thread ?? event.flow;
    const isNew = !(await memory.getThreadById({ threadId: thread }));
    activation.keepsUnfinished = !program.usesMemory;
    return (
      await ask(isNew ? conversation(event, data) : newMessages(data), {
        memory: { thread, resource: event.user ?? 'default' },
      })
    ).result;
  };
}

/** @param {any} mastra */
function onlyAgentOf(mastra) {
  const names = Object.keys(mastra.listAgents?.() ?? mastra.getAgents());
  if (names.length === 1) return mastra.getAgent(names[0]);
  const choice = names.map((name) => `"${program.name}.${name}"`).join(', ');
  throw new Reject(
    `${program.name} in ${program.source} has ${names.length} agents; let \`function\` name one: ${choice}`,
  );
}
