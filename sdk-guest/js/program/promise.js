// The promises of a program. Unlike those of other components, they carry the context of
// AsyncLocalStorage, and keep track of rejections that nothing handles.

import { Promise as Basic } from '../component/promise.js';
import { context, enqueue, queueMicrotask } from './jobs.js';

/** @typedef {(value: unknown) => unknown} Handler */
/** @typedef {(resolve: Handler, reject: Handler) => void} Executor */

/** @type {Map<Promise, unknown>} The rejected promises without a handler, with their reasons. */
export const unhandled = new Map();

/** The executor of a promise that this module settles itself. It saves two closures for each `await`. */
const internal = () => {};

export class Promise {
  /** @type {Array<() => void> | undefined} Undefined once the promise is settled. */
  #reactions = [];
  #isRejected = false;
  /** @type {unknown} */
  #result;

  /** @param {Executor} executor */
  constructor(executor) {
    if (executor === internal) return;
    if (typeof executor !== 'function') throw new TypeError('new Promise needs a function');
    this.#attempt(executor);
  }

  /** @param {Executor} executor Only its first call of `resolve` or `reject` counts. */
  #attempt(executor) {
    let isOpen = true;
    /** @type {Handler} */
    const reject = (error) => {
      if (!isOpen) return;
      isOpen = false;
      this.#settle(true, error);
    };
    try {
      executor((value) => {
        if (!isOpen) return;
        isOpen = false;
        this.#resolve(value);
      }, reject);
    } catch (error) {
      reject(error);
    }
  }

  /** @param {any} value */
  #resolve(value) {
    try {
      if (value === this) throw new TypeError('a promise cannot wait for itself');
      const then = Object(value) === value && value.then;
      if (typeof then === 'function') queueMicrotask(() => this.#attempt(then.bind(value)));
      else this.#settle(false, value);
    } catch (error) {
      this.#settle(true, error);
    }
  }

  /**
   * @param {boolean} isRejected
   * @param {unknown} result
   */
  #settle(isRejected, result) {
    if (isRejected && this.#reactions?.length === 0) unhandled.set(this, result);
    this.#reactions?.forEach(enqueue);
    this.#reactions = undefined;
    this.#isRejected = isRejected;
    this.#result = result;
  }

  /**
   * The result is a plain promise, also for a subclass.
   *
   * @param {Handler} [onFulfilled]
   * @param {Handler} [onRejected]
   */
  // oxlint-disable-next-line unicorn/no-thenable -- This class is the promise.
  then(onFulfilled, onRejected) {
    const next = new Promise(internal);
    const { current } = context;
    const react = () => {
      const handler = this.#isRejected ? onRejected : onFulfilled;
      context.current = current;
      try {
        if (typeof handler === 'function') next.#resolve(handler(this.#result));
        else next.#settle(this.#isRejected, this.#result);
      } catch (error) {
        next.#settle(true, error);
      }
    };
    if (this.#reactions) this.#reactions.push(react);
    else enqueue(react);
    if (this.#isRejected) unhandled.delete(this);
    return next;
  }

  /** @param {unknown} value */
  static resolve(value) {
    if (value instanceof Promise && value.constructor === this) return value;
    if (this !== Promise) return new this((resolve) => resolve(value));
    const promise = new Promise(internal);
    promise.#resolve(value);
    return promise;
  }
}

// All other functions, such as `finally` and `all`, use only the ones above.
for (const [own, basic] of [
  [Promise, Basic],
  [Promise.prototype, Basic.prototype],
]) {
  Object.defineProperties(own, {
    ...Object.getOwnPropertyDescriptors(basic),
    ...Object.getOwnPropertyDescriptors(own),
  });
}
