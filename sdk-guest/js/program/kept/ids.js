// A program that invents the id of its conversation when it starts would begin a new one in each event.

import { load, store } from '../frameworks/stored.js';
import { keptPrefix } from '../lending.js';
import { ids, program } from '../source.js';

/** @type {string | undefined} */
let prefix;

/** Call it before the program starts. */
export function loadIds() {
  prefix = keptPrefix('variables')?.replace(/\/$/, '-ids/');
  if (prefix && program.code.includes('.steadyId(')) ids.earlier = load(prefix) ?? {};
}

/** @param {boolean} goesOn Whether the conversation continues after this event. */
export function keepIds(goesOn) {
  const used = goesOn ? ids.used : {};
  if (prefix && JSON.stringify(used) !== JSON.stringify(ids.earlier)) store(prefix, used);
}
