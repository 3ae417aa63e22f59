// Keeps the conversation of a thread for an entry that takes a list of messages.

import { activation } from '../activation.js';
import { conversation, newMessages } from '../input.js';
import { threadPrefix } from '../lending.js';
import { load, store } from './stored.js';

/**
 * Asks with the earlier turns and a new text, and returns the result. The history of a chat client only begins a thread.
 *
 * @param {import('../../index.js').Event} event
 * @param {string} text
 * @param {(messages: any[]) => Promise<{ result: unknown, history?: unknown[] }>} ask Without a `history`, its
 *   result is kept as the answer.
 */
export async function converse(event, text, ask) {
  const prefix = threadPrefix();
  const kept = prefix && load(`${prefix}turns/`);
  const messages = kept ? [...kept, ...newMessages(text)] : conversation(event, text);
  const { result, history } = await ask([...messages]);
  const content = typeof result === 'string' ? result : JSON.stringify(result ?? null);
  if (prefix) store(`${prefix}turns/`, history ?? [...messages, { role: 'assistant', content }]);
  activation.keepsUnfinished ||= Boolean(prefix);
  return result;
}

/** @type {(value: any) => boolean} */
const endsWithAnswer = (value) =>
  Array.isArray(value) && /^(assistant|model)$/.test(value.at(-1)?.role);

/** @type {(result: any, messages: any[], given?: unknown[]) => unknown[] | undefined} Returns the next `{history}`. An entry may return it, add to the given list, or only reply. */
export function historyAfter(result, messages, given) {
  const fields = result?.constructor === Object ? result : {};
  const whole = [result, ...Object.values(fields), given].find(
    (list) =>
      endsWithAnswer(list) &&
      JSON.stringify(list) !== JSON.stringify(messages.slice(0, -1)) &&
      (list.length > messages.length || list.length > 2) &&
      list.some((/** @type {any} */ one) => one?.role === 'user'),
  );
  const content = ['reply', 'answer', 'response', 'text', 'content', 'output', 'message']
    .map((name) => fields[name])
    .find((value) => typeof value === 'string');
  return whole ?? (content ? [...messages, { role: 'assistant', content }] : undefined);
}

/** @type {(data: any, event: import('../../index.js').Event, ask: Parameters<typeof converse>[2]) => Promise<unknown>} */
export async function converseAbout(data, event, ask) {
  const messages = Array.isArray(data) ? data : data?.messages;
  // Whoever sends a list of messages keeps the conversation.
  if (Array.isArray(messages)) return (await ask(messages)).result;
  return converse(event, typeof data === 'string' ? data : JSON.stringify(data), ask);
}
