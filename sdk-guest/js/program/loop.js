// Waits for the timers and the started calls of a program.

import { expireClock, now } from './clock.js';
import { cancel, next } from './host.js';
import { runJobs, withOwnJobs } from './jobs.js';
import { timers } from './timers.js';

/**
 * The SDKs of the providers give up after ten minutes, but the host owns the time limit of a request
 * to a model. So timers of this length stand still while such a request is open.
 */
const SDK_TIMEOUT_MS = 600_000;

/** After this many timers without a wait, calls and later timers get a millisecond. */
const BURST_MAX = 32;

/** @type {Map<number, { report: () => void, isModel: boolean }>} */
const watched = new Map();
let burst = 0;

/**
 * Calls `report` whenever the host has news of a started call.
 *
 * @param {number} id
 * @param {() => void} report
 */
export function watch(id, report, isModel = false) {
  watched.set(id, { report, isModel });
}

/** @param {number} id */
export function unwatch(id) {
  watched.delete(id);
}

/** @param {number} id A call to cancel, unless it has ended. */
export function abandon(id) {
  if (watched.delete(id)) cancel(id);
}

/** @type {(id: number) => Promise<void>} */
export const whenEnded = (id) =>
  new Promise((resolve) => {
    watch(id, () => resolve(unwatch(id)));
  });

export const hasOpenCalls = () => watched.size > 0;
export const asksModel = () => [...watched.values()].some(({ isModel }) => isModel);

/** Returns whether Node would keep the process alive. */
export const hasWork = () =>
  watched.size > 0 || [...timers.values()].some((timer) => timer.hasRef());

/** Waits for a timer or a call, and handles it. Returns false if there is neither. */
export function step() {
  const isPaused = asksModel();
  const running = [...timers.values()].filter(({ delay }) => !isPaused || delay < SDK_TIMEOUT_MS);
  if (running.length === 0) return watched.size > 0 && report(wait(null));

  const first = running.reduce((best, timer) => (timer.left < best.left ? timer : best));
  burst += 1;
  if (first.left > 0 || burst > BURST_MAX) {
    const ms = Math.max(1, first.left);
    const began = watched.size > 0 ? now() : 0;
    const id = wait(ms);
    const passed = id == null ? ms : Math.min(ms, now() - began);
    for (const timer of running) timer.left -= passed;
    if (report(id)) return true;
  }
  first.fire();
  return true;
}

/**
 * Returns the result of async work while the rest of the program stands still. The work must not fail, and may
 * wait only for its own calls: asking for their results blocks.
 *
 * @param {() => Promise<object>} work
 */
export const runAlone = (work) =>
  withOwnJobs(() => {
    const others = new Set(watched.keys());
    let result = /** @type {object | undefined} */ (undefined);
    work().then((value) => (result = value));
    for (runJobs(); !result; runJobs()) {
      if (!report([...watched.keys()].find((id) => !others.has(id)) ?? null))
        throw new Error('a request from outside waits for something other than the host');
    }
    return result;
  });

/** @type {(ms: number | null) => number | null} */
function wait(ms) {
  burst = 0;
  expireClock();
  return next(ms);
}

/** @param {number | null} id */
function report(id) {
  if (id == null) return false;
  watched.get(id)?.report();
  return true;
}
