// Finds the folder of a path. `#folders` has the granted ones for a server, and the scratch folder for a program.

import { relative, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { granted } from '#folders';
import { isServer, program, ROOT } from '../source.js';
import { asInNode, fileError } from './errors.js';

/** @typedef {string | URL | Buffer} Path */
/** @typedef {any} Handle A resource of WASI. */

/** @type {(handle: Handle) => void} */
export const drop = (handle) => handle[Symbol.dispose]();

/** @type {<Result>(handle: Handle, use: (handle: Handle) => Result) => Result} */
export function dropping(handle, use) {
  try {
    return use(handle);
  } finally {
    drop(handle);
  }
}

/** @param {Path} path */
export function textOf(path) {
  if (path instanceof URL) return fileURLToPath(path);
  if (typeof path === 'string' || Buffer.isBuffer(path)) return path.toString().toWellFormed();
  throw new TypeError(`a path must be a text, a buffer or a URL, and not ${typeof path}`);
}

/** @type {(path: Path) => string} Returns the absolute path with a slash at its end. */
const prefixOf = (path) => resolve(textOf(path)).replace(/\/?$/, '/');

/** @param {Path} path Returns its granted folder and its name in there, if it has one. */
export function placeOf(path) {
  const full = prefixOf(path);
  const found = granted().find(({ prefix }) => full.startsWith(prefix));
  return found && { folder: found.handle, name: full.slice(found.prefix.length, -1) || '.' };
}

/** @type {<Result>(syscall: string, path: Path, call: (folder: Handle, name: string) => Result) => Result} */
export function at(syscall, path, call) {
  const place = path !== '' && placeOf(path);
  if (!place) throw fileError('outside', syscall, path);
  return asInNode(syscall, path, () => call(place.folder, place.name));
}

/** @param {Path} path Returns the entries of a folder that only leads to granted ones, such as `/`. */
export function waysDown(path) {
  if (path === '' || placeOf(path)) return undefined;
  const full = prefixOf(path);
  const names = granted()
    .filter(({ prefix }) => prefix.startsWith(full))
    .map(({ prefix }) => prefix.slice(full.length).split('/')[0]);
  return names.length > 0 ? [...new Set(names)] : undefined;
}

/** @param {Path} path Returns the text of a file that the build has put into a server. */
export function packed(path) {
  if (!isServer() || (!textOf(path).startsWith('/') && placeOf(path))) return undefined;
  const key = relative(ROOT, resolve(ROOT, textOf(path)));
  return Object.hasOwn(program.files, key) ? program.files[key] : undefined;
}
