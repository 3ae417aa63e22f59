// The libraries of a component, which the user's code finds by their keys.

import { placeholder } from './absent.js';
import { runJobs } from './jobs.js';
import { takeUse } from './snapshot.js';

/**
 * @typedef {object} Library
 * @property {string} key
 * @property {string} name The name in the user's code.
 * @property {boolean} [isLate] Whether each activation loads it, instead of the build.
 * @property {string} [failure] Why it cannot be loaded. A placeholder then takes its place.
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
  for (const { key, load, failure } of libraries.filter(({ isLate }) => !isLate)) {
    if (failure) {
      loaded.set(key, placeholder(failure));
      continue;
    }
    /** @type {any} */
    let error;
    load().then(
      (library) => loaded.set(key, library),
      (reason) => (error = reason),
    );
    runJobs();
    const uses = takeUse() ?? (error || loaded.has(key) ? undefined : 'a timer');
    // A library that misses a variable now may have it in an activation.
    if (error && (!uses || ['MODULE_NOT_FOUND', 'ENOSYS'].includes(error.code)))
      problems.push({ key, error: error.message ?? error });
    else if (uses) problems.push({ key, uses });
  }
  if (problems.length > 0) throw new Error(`<problems>${JSON.stringify(problems)}</problems>`);
}

/** @param {Library[]} libraries */
export async function loadLate(libraries) {
  for (const { key, isLate, load } of libraries) if (isLate) loaded.set(key, await load());
}
