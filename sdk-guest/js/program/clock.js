// The time. Each reading of the host's clock is a record, and libraries ask for the time very often.
// So a reading is used until the program has waited for something.

import { isBuilding, needEvent, noteUse } from './snapshot.js';

/** How often one reading is used at most, so that a loop which watches the clock comes to an end. */
const USES_MAX = 1000;

const EngineDate = globalThis.Date;
const read = EngineDate.now;
let reading = 0;
let usesLeft = 0;
/** @type {number | undefined} */
let origin;

export function expireClock() {
  usesLeft = 0;
}

/** Milliseconds since 1970. The result never decreases. */
export function now() {
  if (isBuilding()) {
    noteUse('the clock');
    return 0;
  }
  if (usesLeft === 0) {
    needEvent('reads the clock');
    reading = Math.max(reading, read());
    origin ??= reading;
    usesLeft = USES_MAX;
  }
  usesLeft -= 1;
  return reading;
}

export const Date = new Proxy(EngineDate, {
  apply: () => new EngineDate(now()).toString(),
  construct: (type, given, target) =>
    Reflect.construct(type, given.length > 0 ? given : [now()], target),
  get: (type, key) => (key === 'now' ? now : Reflect.get(type, key)),
});

export const performance = {
  now: () => now() - (origin ?? 0),
  get timeOrigin() {
    return origin ?? now();
  },
};
