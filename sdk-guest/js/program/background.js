// The work that a program leaves behind when its entry has answered, such as a request that it does not await.

import { warnOnce } from './activation.js';
import { described } from './failure.js';
import { runJobs } from './jobs.js';
import { asksModel, hasOpenCalls, step } from './loop.js';
import { exited } from './node/process.js';
import { reportRejections } from './rejections.js';
import { setTimeout, timers } from './timers.js';

/** The result is held back meanwhile, so each kind of waiting has a limit. */
const LIMITS_MS = { timers: 2000, requests: 10_000, models: 60_000 };

/** Returns the timers that would keep Node alive. */
const pending = () => [...timers.values()].filter((timer) => timer.hasRef());

/** Lets the work finish, and warns of what remains. */
export function finishBackground() {
  const left = { ...LIMITS_MS };
  while (!exited) {
    const kind = asksModel() ? 'models' : hasOpenCalls() ? 'requests' : 'timers';
    const isWorthWaiting =
      kind !== 'timers' || pending().some((timer) => !timer.repeats && timer.left <= left.timers);
    if (!isWorthWaiting || left[kind] <= 0) return warnOfRest();
    const limit = setTimeout(() => {}, left[kind]);
    for (const part of [step, runJobs, reportRejections]) attempt(part);
    // Steps that take no time must end too.
    left[kind] = limit.close().left - 1;
  }
}

/** @param {() => unknown} work Its failure does not take back the answer. */
function attempt(work) {
  try {
    if (!exited) work();
  } catch (error) {
    const reason = error instanceof Error ? described(error) : error;
    if (!exited) warnOnce(`work that continued after the answer has failed: ${reason}`);
  }
}

function warnOfRest() {
  const [timer] = pending();
  if (hasOpenCalls())
    warnOnce(
      'a request that was still open long after the answer is cancelled; await it before answering',
    );
  else if (timer)
    warnOnce(
      `${timer.repeats ? 'an interval' : 'a timer'} of ${timer.delay} ms ends with the event, so its work is lost; ` +
        'await that work before answering, or clear or `unref` the timer if it does not matter',
    );
}
