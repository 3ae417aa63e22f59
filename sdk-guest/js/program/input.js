// Turns an event into what a program's function or graph takes.

import { dataOf } from '../dispatch.js';
import { Reject } from '../errors.js';
import { unfinished, withUnfinished } from './unfinished.js';

/** @typedef {import('../index.js').Event} Event */
/** @typedef {'data' | 'text' | 'messages' | 'none'} Parameter */

/** @type {(event: Event, parameter?: Parameter) => unknown} */
export function inputOf(event, parameter = 'data') {
  const data = decoded(event);
  if (typeof data !== 'string') return parameter === 'text' ? event.data : data;
  return parameter === 'messages' ? conversation(event, data) : data;
}

/** @type {(event: Event) => string | undefined} Returns the data unless it is an object, a list or bytes. */
export function textOf(event) {
  const data = decoded(event);
  if (typeof data === 'string') return data;
  return typeof data === 'object' ? undefined : String(event.data);
}

/** @type {(template: any, event: Event, text: string, escape?: (value: string) => string) => any} Fills in the manifest's `args`, `input` or `route`. */
export function filled(template, event, text, escape = String) {
  /** @type {Record<string, string>} */
  const values = { text, user: event.user ?? '', thread: event.thread ?? event.flow };
  return JSON.parse(JSON.stringify(template), (_, value) =>
    typeof value === 'string'
      ? value.replace(/\{(text|user|thread)\}/g, (__, name) => escape(values[name]))
      : value,
  );
}

/** @type {(input: any) => string | undefined} Returns the field that gets the whole conversation. */
export const messagesField = (input) =>
  Object.keys(input ?? {}).find((name) => ['{history}', '{messages}'].includes(input[name]));

/** @type {(template: unknown, messages: any) => unknown[]} `{history}` leaves out the new message. */
export const messagesFor = (template, messages) =>
  template === '{history}' ? messages.slice(0, -1) : messages;

/** @type {(event: Event, text: string) => object[]} Returns the history from a chat client, the unfinished turns and the new message. */
export function conversation({ extensions }, text) {
  let history;
  try {
    history = JSON.parse(extensions.maneshistory ?? '[]');
  } catch {
    // The check below reports it.
  }
  if (!Array.isArray(history))
    throw new Reject('the attribute maneshistory must be a JSON list of messages');
  return [...withUnfinished(history), { role: 'user', content: text }];
}

/** @type {(text: string) => object[]} Returns what a conversation that the thread keeps does not have yet. */
export const newMessages = (text) => [...unfinished(), { role: 'user', content: text }];

/** @param {Event} event The command line also calls plain text JSON. */
function decoded(event) {
  try {
    return dataOf(event, undefined);
  } catch {
    return event.data;
  }
}
