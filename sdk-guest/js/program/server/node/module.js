import { dirname, relative, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { createRequire as refusing } from '../../node/module.js';
import { program, ROOT } from '../../source.js';

/** @type {(from: string | URL) => (name: string) => unknown} Servers read their version from `package.json` with it. */
export const createRequire = (from) => (name) => {
  const file = String(from).startsWith('file:') ? fileURLToPath(from) : String(from);
  const text =
    name.endsWith('.json') && program.files[relative(ROOT, resolve(dirname(file), name))];
  return text ? JSON.parse(text) : refusing()(name);
};
