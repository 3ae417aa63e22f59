// The queue of jobs. Each job runs in the context in which it was asked for, which is the basis of
// AsyncLocalStorage. The build turns each `await` into a call of `then`, so no step is missed.

/** @typedef {ReadonlyMap<object, unknown>} Context */

/** @type {{ current: Context }} */
export const context = { current: new Map() };

/** @type {Array<() => void>} */
let jobs = [];
let isStopped = false;

/**
 * Returns a function that calls another one in a context, by default in the current one.
 *
 * @template {unknown[]} Given
 * @template Result
 * @param {(...given: Given) => Result} call
 * @returns {(...given: Given) => Result}
 */
export function bound(call, wanted = context.current) {
  return /** @this {unknown} */ function (...given) {
    const before = context.current;
    context.current = wanted;
    try {
      return call.apply(this, given);
    } finally {
      context.current = before;
    }
  };
}

/** @param {() => void} job A job that sets its context itself. */
export function enqueue(job) {
  jobs.push(job);
}

/** @param {() => void} job */
export function queueMicrotask(job) {
  jobs.push(bound(job));
}

/** Runs all jobs, also those that other jobs add. */
export function runJobs() {
  const before = context.current;
  isStopped = false;
  while (jobs.length > 0) {
    const ready = jobs;
    jobs = [];
    for (let index = 0; index < ready.length && !isStopped; index += 1) ready[index]();
  }
  context.current = before;
}

/** Lets `runJobs` drop all jobs after the one that runs now. */
export function stopJobs() {
  isStopped = true;
}

/** @type {<Result>(work: () => Result) => Result} Keeps the waiting jobs from running during the work. */
export function withOwnJobs(work) {
  const waiting = jobs;
  jobs = [];
  try {
    return work();
  } finally {
    jobs = [...waiting, ...jobs];
  }
}
