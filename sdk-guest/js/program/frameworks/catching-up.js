// Puts the unfinished turns into the `messages` of the first graph that runs with a lasting checkpointer.

import { activation, warnOnce } from '../activation.js';
import { unfinished } from '../unfinished.js';

/** @type {(graph: any) => boolean} Whether there are turns that this graph could keep. */
export const isDue = ({ channels: { messages } }) =>
  !activation.keepsUnfinished &&
  unfinished().length > 0 &&
  messages !== undefined &&
  messages.lc_graph_name !== 'LastValue';

/** @type {(graph: any, input: any, config: object) => Promise<unknown>} Returns the input for a run of the graph. */
export async function caughtUp(graph, input, config) {
  if (input === null || input === undefined || input.lg_name === 'Command') {
    await amendCheckpoint(graph, config);
    return input;
  }
  const messages = await amended(graph, [input.messages].flat(), true);
  return messages ? { ...input, messages } : input;
}

/**
 * A graph that waits gets no new message. An update would come between a tool's call and its result.
 *
 * @type {(graph: any, config: object) => Promise<void>}
 */
async function amendCheckpoint(graph, config) {
  const saver = graph.checkpointer;
  // Only a saver in memory is known to replace a checkpoint.
  const saved = saver.storage && (await saver.getTuple(config));
  const state = saved?.checkpoint.channel_values;
  const messages = Array.isArray(state?.messages) && (await amended(graph, state.messages, false));
  if (!messages) return;
  state.messages = messages;
  const first = { configurable: { ...saved.config.configurable, checkpoint_id: undefined } };
  await saver.put(saved.parentConfig ?? first, saved.checkpoint, saved.metadata);
  warnOnce(
    'the graph continues from where it was before a failed turn, so it may repeat the writes ' +
      'of that turn; to let its model decide, send a message instead',
  );
}

/** @type {(message: any) => boolean} */
const isOfUser = (message) =>
  typeof message === 'string' ||
  ['user', 'human'].includes(
    message?._getType?.() ?? message?.role ?? message?.type ?? message?.[0],
  );

/**
 * Inserts the turns before the user's last message, and in its form. Returns nothing for unknown forms.
 *
 * @type {(graph: any, said: any[], isInput: boolean) => Promise<unknown[] | undefined>}
 */
async function amended({ channels, checkpointer }, said, isInput) {
  const at = said.findLastIndex(isOfUser);
  if (at < 0) return undefined;
  const [before, last] = [said[at - 1], said[at]];
  /** @type {any[]} */
  let turns = unfinished();
  // The entry may have passed its conversation on.
  if (isInput && String(before?.text ?? before?.content).endsWith(turns.at(-1).content)) turns = [];
  else if (typeof last === 'string' && channels.messages.operator?.([], [last])[0] === last)
    return undefined;
  else if (Array.isArray(last)) turns = turns.map(({ role, content }) => [role, content]);
  else if (last._getType)
    turns = await checkpointer.serde.loadsTyped('json', JSON.stringify(turns.map(serialized)));
  activation.keepsUnfinished = true;
  return [...said.slice(0, at), ...turns, ...said.slice(at)];
}

/** @param {import('../unfinished.js').Message} message The serializer has the classes of the program's LangChain. */
const serialized = ({ role, content }) => ({
  lc: 1,
  type: 'constructor',
  id: ['langchain_core', 'messages', role === 'user' ? 'HumanMessage' : 'AIMessage'],
  kwargs: { content, id: crypto.randomUUID() },
});
