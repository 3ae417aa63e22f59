// Waits for work that nobody awaits, such as a request after the answer. Node itself would also wait for
// intervals, pools and servers, which never end.

import timers from 'node:timers';
import { warnOnce } from '../program/activation.js';
import { atEnd } from '../program/ending.js';
import { stdin } from '../program/stdio.js';
import { realMs } from './clock.js';
import { withoutTask } from './moments.js';
import { busyProcesses } from './processes.js';
import { hasOpenCalls } from './requests.js';
import { traffic } from './sockets.js';
import { callerPlace } from './stack.js';
import { wrap } from './wrap.js';

/** How long timers, other work and requests to models can delay the end. */
const [TIMERS_MS, WORK_MS, MODELS_MS] = [2000, 10_000, 60_000];
const POLL_MS = 10;
/** An open connection counts as idle after this time without traffic. */
const SILENCE_MS = 250;

const { setInterval: repeat } = timers;

/** @type {Set<{ due: number, place?: string, repeats?: boolean, isOpen: () => boolean }>} */
const waits = new Set();

export function watchTimers() {
  for (const name of ['setTimeout', 'setInterval']) {
    wrap(timers, name, (real, given) => {
      const timer = real(...given);
      const isOpen = () => !timer._destroyed && timer.hasRef();
      noteWait(given[1], isOpen, name === 'setInterval');
      if (name === 'setInterval' && stdin.keyboard && !stdin.wasRead) releaseWhenIdle(timer);
      return timer;
    });
    Reflect.set(globalThis, name, Reflect.get(timers, name));
  }
  wrap(timers.promises, 'setTimeout', (real, given) => {
    let isOpen = given[2]?.ref !== false;
    noteWait(given[0], () => isOpen, false);
    return real(...given).finally(() => (isOpen = false));
  });
}

/** @param {any} timer An interval from the start of a chat would keep Node running after the answer. */
function releaseWhenIdle(timer) {
  const place = callerPlace();
  let [since, isReleased] = [realMs(), false];
  const poll = repeat(() => {
    if (timer._destroyed || !(isReleased || timer.hasRef())) return clearInterval(poll);
    const isBusy = hasOpenCalls() || busyProcesses().length > 0;
    if (isBusy || !stdin.keyboard?.isWaiting) since = realMs();
    isReleased = realMs() > since + TIMERS_MS;
    timer[isReleased ? 'unref' : 'ref']();
  }, POLL_MS).unref();
  atEnd(() => {
    if (isReleased && !timer._destroyed)
      warnOnce(
        `the turn has ended, which stops the interval ${place ? `at ${place}` : 'of a library'}`,
      );
  });
}

/** @type {(ms: number, isOpen: () => boolean, repeats: boolean) => void} */
function noteWait(ms, isOpen, repeats) {
  const place = repeats || ms > POLL_MS ? callerPlace() : undefined;
  waits.add({ due: realMs() + (Number(ms) || 0), place, repeats, isOpen });
  if (waits.size % 1000 === 0) openWaits();
}

function openWaits() {
  for (const wait of waits) if (!wait.isOpen()) waits.delete(wait);
  return [...waits];
}

function hasLocalWork() {
  const resources = process.getActiveResourcesInfo();
  // Node does not list the work of zlib, crypto and addons.
  return resources.length === 0 || resources.some((name) => /Req|Connect|Immediate/.test(name));
}

/** Whether `beforeExit` only means that the wait in `whenQuiet` is over. */
export let awaitsQuiet = false;

/**
 * Resolves to false if the program is still busy when the time is up.
 *
 * @param {() => boolean} isEnough It ends the wait early.
 * @param {number} [patience] How long it waits even if the program seems idle, as long as Node would go on.
 * @returns {Promise<boolean>}
 */
export const whenQuiet = (isEnough, patience = 0) =>
  new Promise((resolve) => {
    const began = realMs();
    let [quietAt, since, bytes] = [began + 2 * POLL_MS, began, 0];
    function look() {
      const now = realMs();
      if (hasOpenCalls(/^(relay|chat)\./)) since = Math.min(now, began + MODELS_MS);
      const isDue = openWaits().some(({ due, repeats }) => !repeats && due < since + TIMERS_MS);
      if (isDue || hasOpenCalls() || hasLocalWork() || busyProcesses().length > 0)
        quietAt = Math.max(quietAt, now + 2 * POLL_MS);
      if (bytes !== traffic()) [quietAt, bytes] = [now + SILENCE_MS, traffic()];
      if (isEnough()) end(true);
      else if (now > began + patience && (now > quietAt || now > since + WORK_MS))
        end(now > quietAt);
    }
    /** @param {boolean} isQuiet */
    function end(isQuiet) {
      clearInterval(poll);
      process.off('beforeExit', idle);
      awaitsQuiet = false;
      // The number of polls differs between runs, so it must not move the program's clock.
      withoutTask(() => setImmediate(resolve, isQuiet));
    }
    const idle = () => end(true);
    const poll = repeat(look, POLL_MS).unref();
    process.on('beforeExit', idle);
    awaitsQuiet = true;
  });

/** Call it when the program has answered. */
export async function finishBackground() {
  const isQuiet = await whenQuiet(() => false);
  const left = [
    ...(hasOpenCalls() ? ['a request'] : []),
    ...busyProcesses().map((name) => `the process ${name}`),
    ...openWaits().map(({ place }) => (place ? `the timer at ${place}` : 'a timer of a library')),
  ];
  if (isQuiet && left.length === 0) return;
  warnOnce(
    `the event has ended, which cuts off work that the program has left running: ${[...new Set(left)].join(', ') || 'a connection or a computation'}; ` +
      'if that work matters, await it before the answer',
  );
}
