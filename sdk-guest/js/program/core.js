// The globals of the language. Polyfills keep references to them, so they come before `globals.js`.

import { structuredClone } from '../component/clone.js';
import { warnOfLocales } from '../component/locale.js';
import { TextDecoder, TextEncoder } from '../component/text.js';
import { absence } from './absent.js';
import { Await, callAsync, callGenerator, delegate } from './awaiting.js';
import { Date, performance } from './clock.js';
import { queueMicrotask } from './jobs.js';
import { rememberMatches } from './matches.js';
import { NATIVE_LINE } from './own/advice.js';
import { Promise } from './promise.js';
import { random } from './random.js';
import { isBuilding } from './snapshot.js';
import { isServer } from './source.js';
import { clearTimeout, setImmediate, setInterval, setTimeout } from './timers.js';

/**
 * Adds properties that are not enumerable, like those of the engine.
 *
 * @param {object} target
 * @param {object} values
 */
export function install(target, values) {
  for (const [name, value] of Object.entries(values)) {
    Object.defineProperty(target, name, { value, configurable: true, writable: true });
  }
}

/**
 * @param {AsyncIterable<unknown>} items
 * @param {(item: unknown, index: number) => unknown} change
 */
async function fromAsync(items, change = (item) => item) {
  const array = [];
  for await (const item of items) array.push(await change(item, array.length));
  return array;
}

warnOfLocales(
  isBuilding,
  () => (isServer() ? '' : `. ${NATIVE_LINE}`),
  (problem) => absence(problem, RangeError),
);
if ('manesReadsLastMatch' in globalThis) rememberMatches();
install(Array, { fromAsync });
install(Date.prototype, { constructor: Date });
install(Math, { random });
install(globalThis, {
  Date,
  Promise,
  TextDecoder,
  TextEncoder,
  clearImmediate: clearTimeout,
  clearInterval: clearTimeout,
  clearTimeout,
  global: globalThis,
  manesAwaiting: { Await, callAsync, callGenerator, delegate },
  performance,
  queueMicrotask,
  self: globalThis,
  setImmediate,
  setInterval,
  setTimeout,
  structuredClone: (/** @type {unknown} */ value) => structuredClone(value),
});
