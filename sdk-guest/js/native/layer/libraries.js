// Node loads the installed libraries, at the places where the user's code imports them.

import { createRequire } from 'node:module';
import { resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import { withLinePrompts } from '../prompts.js';

const ROOT = process.cwd();
const requireFile = createRequire(`${ROOT}/`);

/** @type {Map<string, unknown>} */
export const loaded = new Map();
/** @type {Map<string, unknown>} A module that the program never reaches may import a broken library. */
const failures = new Map();

/** @type {(file: string, fallback?: string) => Promise<void>} Imports an ES module, so that `library` has it. */
export async function load(file, fallback) {
  try {
    loaded.set(file, withLinePrompts(file, await import(pathToFileURL(resolve(ROOT, file)).href)));
  } catch (/** @type {any} */ error) {
    // Some packages write their ES modules only for bundlers.
    if (fallback && /^ERR_(MODULE_NOT_FOUND|UNSUPPORTED_DIR_IMPORT)$/.test(error?.code))
      loaded.set(file, { default: library(fallback), ...library(fallback) });
    else failures.set(file, error);
  }
}

/** @type {(file: string) => any} */
export function library(file) {
  if (failures.has(file)) throw failures.get(file);
  const exports = loaded.get(file) ?? withLinePrompts(file, requireFile(resolve(ROOT, file)));
  if (exports) loaded.set(file, exports);
  return exports;
}
