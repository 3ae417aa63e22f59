// Shows the program the recorded time of its task. Timers keep the real clock.

import { turn } from './channel.js';
import { moment, pass } from './moments.js';
import { wrap } from './wrap.js';

/** After so many readings without a wait, the clock moves by itself, so that a loop which watches it ends. */
const READINGS_MAX = 2000;
const READINGS_PER_MS = 20;

export const realMs = performance.now.bind(performance);

function now() {
  turn();
  moment.readings += 1;
  if (moment.readings > READINGS_MAX && moment.readings % READINGS_PER_MS === 0) pass(1);
  return moment.time;
}

export function holdClock() {
  // Some libraries take a reading of 0 for none.
  const origin = () => turn().time - 1;
  Date.now = now;
  globalThis.Date = Date.prototype.constructor = new Proxy(Date, {
    apply: (Real) => new Real(now()).toString(),
    construct: (Real, given, kind) =>
      Reflect.construct(Real, given.length > 0 ? given : [now()], kind),
  });
  performance.now = () => now() - origin();
  Object.defineProperty(performance, 'timeOrigin', { get: origin });

  const formats = Intl.DateTimeFormat.prototype;
  const formatOf = Object.getOwnPropertyDescriptor(formats, 'format')?.get;
  Object.defineProperty(formats, 'format', {
    get() {
      const format = formatOf?.call(this);
      return (date = now()) => format(date);
    },
  });
  wrap(formats, 'formatToParts', (real, [date = now()]) => real(date));
  wrap(Atomics, 'wait', (real, given) => {
    turn();
    const outcome = real(...given);
    if (outcome === 'timed-out') pass(Math.max(0, Math.ceil(given[3])));
    return outcome;
  });
}
