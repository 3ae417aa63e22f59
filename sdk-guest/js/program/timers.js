// Timers as in Node. They count only the time in which the event loop waits.

import { bound } from './jobs.js';
import { preparation } from './snapshot.js';

/** @type {Map<number, Timeout>} The timers that are set, by their ids. */
export const timers = new Map();
let lastId = 0;

export class Timeout {
  #id = (lastId += 1);
  #hasRef = true;
  #isClosed = false;
  #callback;
  /** Milliseconds until the timer is due. */
  left = 0;

  /**
   * @param {Function} callback
   * @param {unknown} ms
   * @param {unknown[]} given
   * @param {boolean} repeats
   */
  constructor(callback, ms, given, repeats) {
    if (typeof callback !== 'function') throw new TypeError('a timer needs a function');
    this.#callback = bound(() => callback.apply(this, given));
    if (preparation.refuse) preparation.lastTimer = new Error();
    this.repeats = repeats;
    this.delay = Math.min(Math.max(repeats ? 1 : 0, Math.trunc(Number(ms)) || 0), 2 ** 31 - 1);
    this.refresh();
  }

  fire() {
    timers.delete(this.#id);
    if (this.repeats) this.refresh();
    this.#callback();
  }

  refresh() {
    this.left = this.delay;
    if (!this.#isClosed) timers.set(this.#id, this);
    return this;
  }

  close() {
    this.#isClosed = true;
    timers.delete(this.#id);
    return this;
  }

  ref() {
    this.#hasRef = true;
    return this;
  }

  unref() {
    this.#hasRef = false;
    return this;
  }

  hasRef() {
    return this.#hasRef;
  }

  [Symbol.toPrimitive]() {
    return this.#id;
  }
}

/** @type {(callback: Function, ms?: number, ...given: unknown[]) => Timeout} */
export const setTimeout = (callback, ms, ...given) => new Timeout(callback, ms, given, false);

/** @type {typeof setTimeout} */
export const setInterval = (callback, ms, ...given) => new Timeout(callback, ms, given, true);

/** @type {(callback: Function, ...given: unknown[]) => Timeout} */
export const setImmediate = (callback, ...given) => new Timeout(callback, 0, given, false);

/** @param {Timeout | number} [timer] */
export function clearTimeout(timer) {
  timers.get(Number(timer))?.close();
}

export { clearTimeout as clearImmediate, clearTimeout as clearInterval };
