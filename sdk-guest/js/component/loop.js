// The event loop. A call of the host has to return its result at once, and the engine runs no jobs
// before that. So the SDK keeps the jobs, the timers and the started calls, and runs them until the
// result of a call is there.

import { next as nextCall } from 'manes:calls/calls';
import { now, subscribeDuration } from 'wasi:clocks/monotonic-clock';
import { Reject } from '../errors.js';
import { runJobs } from './jobs.js';

let timers = [];
let lastTimer = 0;
/** Milliseconds that timers have waited so far. */
let waited = 0;
let loading = true;
/** The started calls by their ids, each with the function that reports its end. */
const started = new Map();
/** `whenEnded` sets this, so that a component without started calls does not import `manes:calls`. */
let waitForCall;

/** Returns whether the modules are still being loaded. This happens when the component is built. */
export const isLoading = () => loading;

export function setTimer(callback, ms = 0, given, repeats) {
  const delay = Math.max(0, Number(ms) || 0);
  lastTimer += 1;
  timers.push({ id: lastTimer, due: waited + delay, delay, callback, given, repeats });
  return lastTimer;
}

export function clearTimer(id) {
  timers = timers.filter((timer) => timer.id !== id);
}

/** Returns a promise for the end of a started call. */
export function whenEnded(id) {
  waitForCall = reportNextEnd;
  return new Promise((resolve) => {
    started.set(id, resolve);
  });
}

/** Calls a function, which can be async, and returns its result. */
export function run(call) {
  loading = false;
  // The host has cancelled the calls that were left when the component returned.
  started.clear();
  const result = call();
  runJobs();
  if (typeof result?.then !== 'function') return result;

  let outcome;
  result.then(
    (value) => {
      outcome = { value };
    },
    (error) => {
      outcome = { error };
    },
  );
  runJobs();
  while (!outcome) {
    if (!runNext())
      throw new Reject('an async function waits for a promise that nothing can resolve');
    runJobs();
  }
  if ('error' in outcome) throw outcome.error;
  return outcome.value;
}

/** Waits for the next timer or the end of a call, and handles it. Returns false if there is neither. */
function runNext() {
  if (timers.length === 0) return started.size > 0 && waitForCall(null);
  const next = timers.reduce((first, timer) => (timer.due < first.due ? timer : first));
  if (started.size === 0) sleep(next.due - waited);
  else if (waitForCall(Math.max(0, next.due - waited))) return true;
  waited = Math.max(waited, next.due);
  if (next.repeats) next.due += Math.max(1, next.delay);
  else clearTimer(next.id);
  next.callback(...next.given);
  return true;
}

/** Waits for the end of a call, for at most `ms` unless that is null. Returns false if none ends. */
function reportNextEnd(ms) {
  // Each reading of the clock is a record, and only timers need it.
  const began = ms ? now() : 0;
  const id = nextCall(ms === null ? null : Math.min(Math.ceil(ms), Number.MAX_SAFE_INTEGER));
  if (id == null) return false;
  if (ms) waited += Math.min(ms, Math.max(0, (now() - began) / 1e6));
  started.get(id)?.();
  started.delete(id);
  return true;
}

function sleep(ms) {
  if (ms <= 0) return;
  const pollable = subscribeDuration(Math.round(ms * 1e6));
  pollable.block();
  pollable[Symbol.dispose]();
}
