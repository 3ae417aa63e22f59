// Runs async functions, which the build has turned into generators. These functions replace the helpers of esbuild.
// They take exactly as many jobs, because the order of jobs decides the order of the calls in a recorded flow.

import { context, enqueue } from './jobs.js';
import { internal, Promise, resolve, settle, subscribe, upon, waitFor } from './promise.js';

/** @typedef {import('./jobs.js').Job} Job */
/** @typedef {'next' | 'throw' | 'return'} Method */
/** @typedef {(self: unknown, given: unknown, body: Function) => unknown} Helper */

// Each `await` and `yield` runs a job, and the engine makes a list much faster than an object. So the fields of a job
// are positions: `[next, context, run, IS_REJECTED, RESULT, PROMISE, ...]`. `jobs.js` reads the first three.

/** The outcome for which a job has waited. `promise.js` fills it in. */
const IS_REJECTED = 3;
const RESULT = 4;
/** The promise that a job has to settle, at once or through later jobs. */
const PROMISE = 5;
/** Only for `proceed`: the body of the async function. */
const GENERATOR = 6;
/** Only for `awaited`: the method that resumes the generator, and whether it waits for a step of `yield*`. */
const METHOD = 6;
const IS_DELEGATED = 7;
/** Only for `yielded`: the `{ value, done }` that the generator has returned. */
const STEP = 6;

/** @type {Helper} Calls an async function. One job serves all its `await`s. */
export function callAsync(self, given, body) {
  const promise = new Promise(internal);
  try {
    const generator = body.apply(self, given);
    proceed([null, context.current, proceed, false, undefined, promise, generator]);
  } catch (error) {
    settle(promise, true, error);
  }
  // After a library has replaced the class, `instanceof Promise` must still hold.
  const current = /** @type {any} */ (globalThis).Promise;
  return current === Promise ? promise : current.resolve(promise);
}

/** @param {Job} job Runs an async function up to its next `await`, or to its end. */
function proceed(job) {
  try {
    const generator = job[GENERATOR];
    const step = job[IS_REJECTED] ? generator.throw(job[RESULT]) : generator.next(job[RESULT]);
    if (step.done) resolve(job[PROMISE], step.value);
    else waitFor(step.value, job);
  } catch (error) {
    settle(job[PROMISE], true, error);
  }
}

/** @type {{ value: unknown, isDelegated: unknown }} What a generator awaits. It is read at once, so all share it. */
const wanted = { value: undefined, isDelegated: undefined };

/** In a generator, `await value` has become `yield new Await(value)`. A subclass makes no object of its own. */
export class Await extends Object {
  /** @param {unknown} value @param {unknown} isDelegated */
  // @ts-expect-error -- It returns another object.
  // oxlint-disable-next-line constructor-super
  constructor(value, isDelegated) {
    wanted.value = value;
    wanted.isDelegated = isDelegated;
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

/** @type {Helper} Calls an async generator function. A request is a call of `next`, `throw` or `return`. */
export function callGenerator(self, parameters, body) {
  const generator = body.apply(self, parameters);
  /** @type {Job | undefined} The job that ends the newest request, until it has run. */
  let ending;

  /** @type {(method: Method, value: unknown) => Promise} A request starts when the one before it has ended. */
  function request(method, value) {
    const promise = new Promise(internal);
    if (ending) {
      // Requests seldom overlap, so the job gets its promise only when another request has to wait for it.
      ending[PROMISE] ??= new Promise(internal);
      upon(ending[PROMISE], resume.bind(null, promise, method, value));
    } else resume(promise, method, value);
    ending = [null, context.current, end, false, null, null];
    subscribe(promise, ending);
    return promise;
  }

  /** @param {Job} job Lets the next request start, however this one has ended. */
  function end(job) {
    if (ending === job) ending = undefined;
    if (job[PROMISE]) settle(job[PROMISE], false, undefined);
  }

  /** @type {(promise: Promise, method: Method, given: unknown) => void} Runs up to an `await`, a `yield` or the end. */
  function resume(promise, method, given) {
    try {
      const step = generator[method](given);
      const value = step.value;
      if (value === wanted) {
        const isDelegated = wanted.isDelegated;
        // `yield*` must get the answer to a `return` through `return`, or the code after it would run. Any other
        // `await` continues, so that a `finally` block runs to its end, unlike with esbuild's helper.
        const nextMethod = method === 'return' && isDelegated ? 'return' : 'next';
        waitFor(wanted.value, [null, context.current, awaited, false, null, promise, nextMethod, isDelegated]);
      } else waitFor(value, [null, context.current, yielded, false, null, promise, step]);
    } catch (error) {
      settle(promise, true, error);
    }
  }

  /** @param {Job} job Gives the generator the outcome of its `await`. */
  function awaited(job) {
    let result = job[RESULT];
    if (job[IS_REJECTED]) return throwLater(job[PROMISE], result);
    try {
      // The step of another iterator can have getters. As in esbuild's helper, they run here, and once.
      if (job[IS_DELEGATED]) result = { done: result.done, value: result.value };
    } catch (error) {
      return throwLater(job[PROMISE], error);
    }
    resume(job[PROMISE], job[METHOD], result);
  }

  /** @param {Job} job Answers a request. `yield` and `return` await their value, so a rejection is thrown inside. */
  function yielded(job) {
    if (job[IS_REJECTED]) return throwLater(job[PROMISE], job[RESULT]);
    settle(job[PROMISE], false, { value: job[RESULT], done: job[STEP].done });
  }

  /** @type {(promise: Promise, error: unknown) => void} esbuild's `then(...).catch(...)` sees an error one job later. */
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
