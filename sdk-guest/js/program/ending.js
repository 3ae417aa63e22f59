// Work for the end of a successful activation. Changes of the memory count only then, so a state that
// changes often has to be written only once.

/** @type {Set<() => unknown>} */
export const lastSteps = new Set();

/** @param {() => unknown} step It runs once, however often it is added. If it is async, it waits for no timer or call. */
export function atEnd(step) {
  lastSteps.add(step);
}
