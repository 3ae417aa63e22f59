// The libraries of a component, which the user's code finds by their keys.

import { runJobs } from './jobs.js';
import { takeUse } from './snapshot.js';

/**
 * @typedef {object} Library
 * @property {string} key
 * @property {boolean} isLate Whether each activation loads it, instead of the build.
 * @property {() => Promise<unknown>} load
 */

/** @type {Map<string, unknown>} */
export const loaded = new Map();

/**
 * Loads libraries into the snapshot. If one fails, or uses something that only an activation has, the
 * snapshot is given up. `build/program/component.js` reads the reason in the exception.
 *
 * @param {Library[]} libraries
 */
export function loadEarly(libraries) {
  const problems = [];
  takeUse(); // The polyfills make random names for their private properties.
  for (const { key, load } of libraries.filter(({ isLate }) => !isLate)) {
    /** @type {any} */
    let error;
    load().then(
      (library) => loaded.set(key, library),
      (reason) => (error = reason),
    );
    runJobs();
    const uses = takeUse() ?? (error || loaded.has(key) ? undefined : 'a timer');
    // A library that misses a variable now may have it in an activation.
    if (error && (!uses || error.code === 'MODULE_NOT_FOUND'))
      problems.push({ key, error: error.message ?? error });
    else if (uses) problems.push({ key, uses });
    if (error) break;
  }
  if (problems.length > 0) throw new Error(`<problems>${JSON.stringify(problems)}</problems>`);
}

/** @param {Library[]} libraries */
export async function loadLate(libraries) {
  for (const { key, isLate, load } of libraries) if (isLate) loaded.set(key, await load());
}
