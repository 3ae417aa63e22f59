// A native program runs its tools again when it catches up, and their results can differ, as by a duration.

import { isRecord, summaryOf, TEXT_BYTES_MAX } from '../../outside/values.js';

/** @type {(value: any) => boolean} */
const isJson = (value) =>
  Array.isArray(value) || isRecord(value)
    ? Object.values(value).every((item) => item === undefined || isJson(item))
    : value === null || ['string', 'number', 'boolean'].includes(typeof value);

/** @type {(result: unknown, text: string) => unknown} Returns the first result instead, if its recorded text has all of it. */
export function asRecorded(result, text) {
  if (text === summaryOf(result) || Buffer.byteLength(text) > TEXT_BYTES_MAX) return result;
  if (typeof result === 'string') return text;
  try {
    return isJson(result) ? JSON.parse(text) : result;
  } catch {
    return result;
  }
}
