// The queue of jobs. Each job runs in the context in which it was asked for, which is the basis of
// AsyncLocalStorage. The build turns each `await` into a call of `then`, so no step is missed.

/** @typedef {ReadonlyMap<object, unknown>} Context */

/** @type {{ current: Context }} */
export const context = { current: new Map() };

/**
 * A job is a list, which the engine makes in a third of the time that an object or a closure takes. A job that
 * waits for a promise gets its outcome, and the remaining items belong to `run`.
 *
 * @typedef {[next: Job | null, context: Context, run: (job: Job) => void, isRejected?: boolean, result?: any, ...own: any[]]} Job
 */

/** @type {[next: Job | null]} */
const head = [null];
/** @type {Job | typeof head} */
let last = head;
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

/** @param {Job} job */
export function enqueue(job) {
  last = last[0] = job;
}

/** @param {Job} job */
const runCallback = (job) => job[4].call();

/** @param {() => void} callback */
export function queueMicrotask(callback) {
  enqueue([null, context.current, runCallback, false, callback]);
}

/** Runs all jobs, also those that other jobs add. */
export function runJobs() {
  const before = context.current;
  isStopped = false;
  try {
    let job;
    while ((job = head[0])) {
      if ((head[0] = job[0])) job[0] = null;
      else last = head;
      context.current = job[1];
      if (!isStopped) job[2](job);
    }
  } finally {
    context.current = before;
  }
}

/** Lets `runJobs` drop all jobs after the one that runs now. */
export function stopJobs() {
  isStopped = true;
}

/** Empties the queue. The returned function puts these jobs back, before all newer ones. */
export function setJobsAside() {
  const [first, end] = [head[0], last];
  head[0] = null;
  last = head;
  return () => {
    if (!first) return;
    if (last === head) last = end;
    end[0] = head[0];
    head[0] = first;
  };
}

/** @type {<Result>(work: () => Result) => Result} Keeps the waiting jobs from running during the work. */
export function withOwnJobs(work) {
  const restore = setJobsAside();
  try {
    return work();
  } finally {
    restore();
  }
}
