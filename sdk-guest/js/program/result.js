// Turns what a program's function returns into an event.

import { emit } from '../index.js';
import { resultOf } from './response.js';

/** @type {(value: any) => boolean} */
const isMessage = (value) =>
  Array.isArray(value?.lc_namespace) && typeof value.toDict === 'function';

/**
 * Returns the joined text of a generator or a stream, the content of a response, and any other value as it is.
 *
 * @param {any} value
 * @returns {Promise<unknown>}
 */
export async function collected(value) {
  if (value instanceof Response) return resultOf(value);
  if (!value?.[Symbol.asyncIterator] && value?.[Symbol.toStringTag] !== 'Generator') return value;
  let text = '';
  for await (const piece of value) {
    // The last delta of a stream often has no text.
    if (piece === null || piece === undefined) continue;
    if (typeof piece !== 'string' && !isMessage(piece)) {
      throw new TypeError(
        `the function yielded a value of the type ${typeof piece}; yield only texts`,
      );
    }
    text += piece.text ?? piece;
  }
  return text;
}

/**
 * @param {string} topic
 * @param {unknown} value
 */
export function draftOf(topic, value) {
  if (typeof value === 'string') return emit(topic, value, { contentType: 'text/plain' });
  if (value instanceof Uint8Array) return emit(topic, new Uint8Array(value));
  const data = JSON.stringify(value ?? null, plain);
  if (data === undefined)
    throw new TypeError(`the function returned a ${typeof value}, which has no JSON form`);
  return { ...emit(topic, null), data };
}

/**
 * @this {any}
 * @param {string} key
 * @param {any} value
 */
export function plain(key, value) {
  // The JSON of a LangChain message describes a call of its constructor.
  if (isMessage(this[key])) return { type: this[key].toDict().type, ...value.kwargs };
  if (value instanceof Map) return Object.fromEntries(value);
  if (value instanceof Set) return [...value];
  return typeof value === 'bigint' ? String(value) : value;
}
