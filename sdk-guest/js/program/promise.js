// The promises of a program. Unlike those of other components, they carry the context of
// AsyncLocalStorage, and keep track of rejections that nothing handles.
//
// Each piece of a streamed answer passes through hundreds of promises. So this module avoids closures, and lets
// `awaiting.js` and the streams wait without making further promises.

import { Promise as Basic } from '../component/promise.js';
import { context, enqueue } from './jobs.js';

/** @typedef {import('./jobs.js').Job} Job */
/** @typedef {(value: unknown) => unknown} Handler */
/** @typedef {(resolve: Handler, reject: Handler) => void} Executor */

/** @type {Map<Promise, unknown>} The rejected promises without a handler, with their reasons. */
export const unhandled = new Map();

/** The executor of a promise that gets its outcome from `resolve` or `settle`. */
export const internal = () => {};

/** @type {(promise: Promise, isRejected: boolean | undefined, result: unknown) => void} */
export let settle;
/** @type {(promise: Promise, job: Job) => void} Runs a job with the outcome of a promise. */
export let subscribe;
/** @type {(value: object) => value is Promise} */
let isPromise;

export class Promise {
  /** @type {boolean | undefined} Undefined until the promise is settled. */
  #isRejected;
  /** @type {any} Until the promise is settled, this is the chain of waiting jobs, the newest first. */
  #result = null;

  /** @param {Executor} executor */
  constructor(executor) {
    if (executor === internal) return;
    if (typeof executor !== 'function') throw new TypeError('new Promise needs a function');
    attempt(this, executor);
  }

  static {
    isPromise = (value) => #result in value;

    settle = (promise, isRejected, result) => {
      let job = promise.#result;
      promise.#isRejected = isRejected;
      promise.#result = result;
      if (!job) return isRejected && unhandled.set(promise, result);
      if (job[0]) job = reversed(job);
      do {
        job[3] = isRejected;
        job[4] = result;
        enqueue(job);
      } while ((job = job[0]));
    };

    subscribe = (promise, job) => {
      if (promise.#isRejected === undefined) {
        job[0] = promise.#result;
        promise.#result = job;
        return;
      }
      if ((job[3] = promise.#isRejected)) unhandled.delete(promise);
      job[4] = promise.#result;
      enqueue(job);
    };
  }

  /**
   * The result is a plain promise, also for a subclass.
   *
   * @param {Handler} [onFulfilled]
   * @param {Handler} [onRejected]
   */
  // oxlint-disable-next-line unicorn/no-thenable -- This class is the promise.
  then(onFulfilled, onRejected) {
    return chain(this, onFulfilled, onRejected);
  }

  /** @param {unknown} value */
  static resolve(value) {
    if (value instanceof Promise && value.constructor === this) return value;
    return this === Promise ? resolvedWith(value) : new this((done) => done(value));
  }
}

const plainThen = Promise.prototype.then;

/** @param {Job | null} job The first of a chain. */
function reversed(job) {
  let first = null;
  while (job) {
    const next = job[0];
    job[0] = first;
    first = job;
    job = next;
  }
  return first;
}

/** @type {(promise: Promise, executor: Executor) => void} Only its first call of either function counts. */
function attempt(promise, executor) {
  let isOpen = true;
  try {
    executor(
      (value) => {
        if (!isOpen) return;
        isOpen = false;
        resolve(promise, value);
      },
      (error) => {
        if (!isOpen) return;
        isOpen = false;
        settle(promise, true, error);
      },
    );
  } catch (error) {
    if (isOpen) settle(promise, true, error);
    isOpen = false;
  }
}

/** @type {(promise: Promise, value?: any) => void} */
export function resolve(promise, value) {
  if (!value || (typeof value !== 'object' && typeof value !== 'function'))
    return settle(promise, false, value);
  try {
    if (value === promise) throw new TypeError('a promise cannot wait for itself');
    const then = value.then;
    if (typeof then === 'function') enqueue([null, context.current, adopt, false, value, promise, then]);
    else settle(promise, false, value);
  } catch (error) {
    settle(promise, true, error);
  }
}

/** @param {unknown} value Returns a new promise, even if the value is one. */
export function resolvedWith(value) {
  const promise = new Promise(internal);
  resolve(promise, value);
  return promise;
}

/** @param {Job} job Lets its promise follow a value with the method `then`. */
function adopt(job) {
  if (job[6] !== plainThen || !isPromise(job[4])) return attempt(job[5], job[6].bind(job[4]));
  job[2] = forward;
  subscribe(job[4], job);
}

/** @param {Job} job */
function forward(job) {
  if (job[3]) settle(job[5], true, job[4]);
  else resolve(job[5], job[4]);
}

/** @type {(promise: Promise, onFulfilled?: Handler, onRejected?: Handler) => Promise} */
export function chain(promise, onFulfilled, onRejected) {
  const next = new Promise(internal);
  subscribe(promise, [null, context.current, react, false, null, next, onFulfilled, onRejected]);
  return next;
}

/** @param {Job} job Its own items are the result of `then` and both handlers. */
function react(job) {
  const handler = job[job[3] ? 7 : 6];
  try {
    if (typeof handler === 'function') resolve(job[5], handler(job[4]));
    else settle(job[5], job[3], job[4]);
  } catch (error) {
    settle(job[5], true, error);
  }
}

/** @type {(promise: Promise, onFulfilled?: Handler, onRejected?: Handler) => void} Like `then`, but without a result. */
export function upon(promise, onFulfilled, onRejected) {
  subscribe(promise, [null, context.current, notify, false, null, onFulfilled, onRejected]);
}

/** @param {Job} job */
function notify(job) {
  const handler = job[job[3] ? 6 : 5];
  try {
    if (handler) handler(job[4]);
    else if (job[3]) throw job[4];
  } catch (error) {
    settle(new Promise(internal), true, error);
  }
}

/** @type {(value: any, job: Job) => void} Runs a job when `await value` would continue. */
export function waitFor(value, job) {
  job[1] = context.current;
  if (value && (typeof value === 'object' || typeof value === 'function')) {
    if (!isPromise(value) || value.constructor !== Promise) subscribe(resolvedWith(value), job);
    else subscribe(value, job);
    return;
  }
  job[3] = false;
  job[4] = value;
  enqueue(job);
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
