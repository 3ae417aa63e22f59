// The turns of the thread that have failed or were cancelled since its last answer. Each is the user's message and
// the host's note about its writes. The host delivers them until a turn succeeds, so they have to become a part
// of the program's conversation.

import { Reject } from '../errors.js';
import { activation, warnOnce } from './activation.js';

/** @typedef {{ role: string, content: string }} Message */

/** @returns {Message[]} Two messages for each turn. */
export function unfinished() {
  try {
    /** @type {Message[]} */
    const messages = JSON.parse(activation.event?.extensions?.manesunfinished ?? '[]');
    // Some providers refuse an empty message, which would fail all later turns.
    return messages.map(({ role, content }) => ({ role, content: content.trim() || '(no text)' }));
  } catch {
    throw new Reject('the attribute manesunfinished must be a JSON list of messages');
  }
}

/** @param {any[]} history From a client. It may end with the messages of these turns, and with parts of their answers. */
export function withUnfinished(history) {
  const [earlier, turns] = [[...history], unfinished()];
  for (let at = turns.length - 2; at >= 0; at -= 2) {
    const count = earlier.at(-1)?.role === 'assistant' ? 2 : 1;
    const last = earlier.at(-count);
    if (last?.role !== 'user' || last.content?.trim?.() !== turns[at].content) continue;
    const [, said] = earlier.splice(-count);
    if (said) turns[at + 1].content = `${said.content}\n\n${turns[at + 1].content}`;
  }
  return [...earlier, ...turns];
}

/** Call it when the program has returned. */
export function warnOfLostTurns() {
  if (activation.keepsUnfinished || unfinished().length === 0) return;
  warnOnce(
    'the program forgets a failed turn of this thread, so it may repeat its writes; let ' +
      '`function` name an agent or a graph with `messages`, or put "{messages}" into `input`',
  );
}
