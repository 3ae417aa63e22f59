import { setTimeout as delay } from './timers-promises.js';

export { parseArgs } from '@pkgjs/parseargs';
export { format, formatWithOptions, inspect, stripVTControlCharacters } from './inspect.js';

export const { TextDecoder, TextEncoder } = globalThis;

/** @param {any} call A function whose last argument is a callback. */
export function promisify(call) {
  if (call === setTimeout) return delay;
  if (call[promisify.custom]) return call[promisify.custom];
  return /** @this {unknown} */ function (/** @type {unknown[]} */ ...given) {
    return new Promise((resolve, reject) => {
      /** @type {(error: unknown, value: unknown) => void} */
      const done = (error, value) => (error ? reject(error) : resolve(value));
      call.call(this, ...given, done);
    });
  };
}
promisify.custom = Symbol.for('nodejs.util.promisify.custom');

/** @type {(type: Function, base: Function) => void} */
export function inherits(type, base) {
  Object.setPrototypeOf(type.prototype, base.prototype);
}

// The sandbox is like Node with `--no-deprecation`, without `NODE_DEBUG`, and without a terminal.

/** @type {(call: Function) => Function} */
export const deprecate = (call) => call;

export const debuglog = () => () => {};

/** @type {(style: unknown, text: string) => string} */
export const styleText = (_style, text) => text;
