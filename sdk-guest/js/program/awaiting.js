// Runs async functions, which the build has turned into generators. These functions replace the helpers of esbuild.
// They take exactly as many jobs, because the order of jobs decides the order of the calls in a recorded flow.

import { context, enqueue } from './jobs.js';
import { internal, Promise, resolve, settle, subscribe, upon, waitFor } from './promise.js';

/** @typedef {import('./jobs.js').Job} Job */
/** @typedef {'next' | 'throw' | 'return'} Method */
/** @typedef {(self: unknown, given: unknown, body: Function) => unknown} Helper */

/** @type {Helper} */
export function callAsync(self, given, body) {
  const promise = new Promise(internal);
  try {
    proceed([null, context.current, proceed, false, undefined, promise, body.apply(self, given)]);
  } catch (error) {
    settle(promise, true, error);
  }
  // After a library has replaced the class, `instanceof Promise` must still hold.
  const current = /** @type {any} */ (globalThis).Promise;
  return current === Promise ? promise : current.resolve(promise);
}

/** @param {Job} job Its own items are the promise of the call and the generator. */
function proceed(job) {
  try {
    const step = job[3] ? job[6].throw(job[4]) : job[6].next(job[4]);
    if (step.done) resolve(job[5], step.value);
    else waitFor(step.value, job);
  } catch (error) {
    settle(job[5], true, error);
  }
}

/** @type {[value: unknown, isDelegated: unknown]} What a generator awaits. It is read at once, so all share it. */
const wanted = [undefined, undefined];

/** In a generator, `await value` has become `yield new Await(value)`. A subclass makes no object of its own. */
export class Await extends Object {
  /** @param {unknown} value @param {unknown} isDelegated */
  // @ts-expect-error -- It returns another object.
  // oxlint-disable-next-line constructor-super
  constructor(value, isDelegated) {
    wanted[0] = value;
    wanted[1] = isDelegated;
    return wanted;
  }
}

/** @type {(iterator: AsyncGenerator, method: Method, value: unknown) => Promise} Takes one step of `yield*`. */
export function delegate(iterator, method, value) {
  const promise = new Promise(internal);
  try {
    const step = iterator[method](value);
    if (!(step instanceof Object)) throw new TypeError('Object expected');
    resolve(promise, step);
  } catch (error) {
    settle(promise, true, error);
  }
  return promise;
}

/** @type {Helper} */
export function callGenerator(self, parameters, body) {
  const generator = body.apply(self, parameters);
  /** @type {Job | undefined} It ends the last request. Its own item is a promise for which the next request waits. */
  let ending;

  /** @type {(method: Method, value: unknown) => Promise} */
  function request(method, value) {
    const promise = new Promise(internal);
    if (ending) upon((ending[5] ??= new Promise(internal)), resume.bind(null, promise, method, value));
    else resume(promise, method, value);
    subscribe(promise, (ending = [null, context.current, end, false, null, null]));
    return promise;
  }

  /** @param {Job} job */
  function end(job) {
    if (ending === job) ending = undefined;
    if (job[5]) settle(job[5], false, undefined);
  }

  /** @type {(promise: Promise, method: Method, given: unknown) => void} */
  function resume(promise, method, given) {
    try {
      const step = generator[method](given);
      const value = step.value;
      if (value === wanted) {
        // Unlike with esbuild's helper, a `finally` block continues after an `await`.
        const next = method === 'return' && value[1] ? method : 'next';
        waitFor(value[0], [null, context.current, awaited, false, null, promise, next, value[1]]);
      } else waitFor(value, [null, context.current, yielded, false, null, promise, step]);
    } catch (error) {
      settle(promise, true, error);
    }
  }

  /** @param {Job} job */
  function awaited(job) {
    let result = job[4];
    try {
      if (job[3]) throw result;
      if (job[7]) result = { done: result.done, value: result.value };
    } catch (error) {
      return throwLater(job[5], error);
    }
    resume(job[5], job[6], result);
  }

  /** @param {Job} job */
  function yielded(job) {
    if (job[3]) return throwLater(job[5], job[4]);
    settle(job[5], false, { value: job[4], done: job[6].done });
  }

  /** @type {(promise: Promise, error: unknown) => void} */
  function throwLater(promise, error) {
    enqueue([null, context.current, () => resume(promise, 'throw', error)]);
  }

  /** @type {Record<Method | symbol, (value?: unknown) => object>} */
  const iterator = {
    [Symbol.asyncIterator]: () => iterator,
    next: (value) => request('next', value),
    throw: (value) => request('throw', value),
    return: (value) => request('return', value),
  };
  return iterator;
}
