// Work for the end of a successful activation. Changes of the memory count only then, so a state that
// changes often has to be written only once.

/** @type {Set<() => void>} */
export const lastSteps = new Set();

/** @param {() => void} step It runs once, however often it is added. */
export function atEnd(step) {
  lastSteps.add(step);
}
