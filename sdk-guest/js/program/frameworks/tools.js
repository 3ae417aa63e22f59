// The tools of the host, in the form that all frameworks need.

import { CallError } from '../../errors.js';
import { available, callAsync } from '../../tools.js';

/** Providers accept at most this many letters, digits, `_` and `-` as the name of a tool. */
const NAME_MAX = 64;

export function toolsForModels() {
  /** @type {Set<string>} */
  const taken = new Set();
  return available().map((tool) => {
    const safe = tool.name.replace(/[^\w-]/g, '_').slice(0, NAME_MAX);
    let name = safe;
    for (let count = 2; taken.has(name); count += 1)
      name = `${safe.slice(0, NAME_MAX - `_${count}`.length)}_${count}`;
    taken.add(name);
    return {
      name,
      description: tool.description,
      parameters: { type: 'object', properties: {}, ...tool.parameters },
      execute: (/** @type {object} */ given) => textOf(tool.name, given),
    };
  });
}

/**
 * Calls a tool. If it fails or is denied, the model gets the reason and can continue.
 *
 * @param {string} name
 * @param {object} given
 */
async function textOf(name, given) {
  try {
    return (await callAsync(name, given)).text;
  } catch (error) {
    if (error instanceof CallError) return `${error.code}: ${error.message}`;
    throw error;
  }
}
