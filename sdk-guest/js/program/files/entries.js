// The synchronous functions of `node:fs` for names, links and folders.

import { basename, dirname, join, relative, resolve } from 'node:path';
import { program, ROOT } from '../source.js';
import { fileError } from './errors.js';
import { at, dropping, packed, placeOf, textOf, waysDown } from './folders.js';
import { Dirent, Stats } from './stats.js';

/** @typedef {import('./folders.js').Path} Path */

/** @type {(path: Path, symlinkFollow: boolean) => Stats} */
function statsOf(path, symlinkFollow) {
  const text = packed(path);
  if (text !== undefined) return new Stats({ type: 'regular-file', size: Buffer.byteLength(text) });
  if (waysDown(path)) return new Stats({ type: 'directory' });
  return at('stat', path, (folder, name) => new Stats(folder.statAt({ symlinkFollow }, name)));
}

/** @type {(follows: boolean) => (path: Path, options?: { throwIfNoEntry?: boolean }) => Stats | undefined} */
const statting = (follows) => (path, options) => {
  try {
    return statsOf(path, follows);
  } catch (/** @type {any} */ error) {
    if (error.code === 'ENOENT' && options?.throwIfNoEntry === false) return undefined;
    throw error;
  }
};

export const statSync = statting(true);
export const lstatSync = statting(false);

/** @type {(path: Path) => void} WASI has no permissions, so this only requires that the path exists. */
export const accessSync = (path) => void statSync(path);

/** It changes nothing. An error would break the many servers that call it after each write. */
export const chmodSync = accessSync;

/** @param {Path} path */
export function existsSync(path) {
  try {
    return Boolean(statSync(path));
  } catch {
    return false;
  }
}

/** @type {(path: Path) => string} */
export const readlinkSync = (path) =>
  at('readlink', path, (folder, name) => folder.readlinkAt(name));

/** @type {(path: Path) => string} */
export function realpathSync(path) {
  const full = resolve(textOf(path));
  // Servers compare this with `import.meta.url` to see whether they are the main module.
  if (full === resolve(ROOT, program.source)) return full;
  const place = placeOf(full);
  if (!place) accessSync(full);
  if (!place || place.name === '.') return full;
  const isLink = statsOf(full, false).isSymbolicLink();
  const parent = realpathSync(dirname(full));
  if (!isLink) return join(parent, basename(full));
  accessSync(full); // The host refuses loops, and links that lead outside.
  const steps = readlinkSync(full).split('/');
  return steps.reduce((reached, step) => realpathSync(join(reached, step)), parent);
}

/** @type {(path: string) => Array<{ type: string, name: string }>} */
const listing = (path) =>
  waysDown(path)?.map((name) => ({ type: 'directory', name })) ??
  at('scandir', path, (folder, name) => {
    const opened = folder.openAt(
      { symlinkFollow: true },
      name,
      { directory: true },
      { read: true },
    );
    return dropping(opened, () =>
      dropping(opened.readDirectory(), (stream) => {
        const entries = [];
        for (let entry; (entry = stream.readDirectoryEntry());) entries.push(entry);
        return entries;
      }),
    );
  });

/** @type {(path: string, isRecursive?: boolean) => Dirent[]} */
function entriesOf(path, isRecursive) {
  const entries = listing(path)
    .map((entry) => new Dirent(entry, path))
    .sort((one, other) => (one.name < other.name ? -1 : 1));
  const inner = entries.filter((entry) => isRecursive && entry.isDirectory());
  return entries.concat(inner.flatMap(({ name }) => entriesOf(join(path, name), true)));
}

/** @type {(path: Path, options?: { withFileTypes?: boolean, recursive?: boolean }) => Dirent[] | string[]} */
export function readdirSync(path, options) {
  const top = textOf(path);
  const entries = entriesOf(top, options?.recursive);
  if (options?.withFileTypes) return entries;
  return entries.map(({ name, parentPath }) =>
    parentPath === top ? name : `${relative(top, parentPath)}/${name}`,
  );
}

/** @type {(path: Path, options?: { recursive?: boolean }) => string | undefined} Returns the first new folder. */
export function mkdirSync(path, options) {
  if (!options?.recursive)
    return at('mkdir', path, (folder, name) => void folder.createDirectoryAt(name));
  const full = resolve(textOf(path));
  const exists = () => statSync(full, { throwIfNoEntry: false })?.isDirectory();
  if (exists()) return undefined;
  const first = placeOf(full) && mkdirSync(dirname(full), options);
  try {
    mkdirSync(full);
  } catch (error) {
    // Another instance may have been faster.
    if (!exists()) throw error;
  }
  return first ?? full;
}

/** @param {string} prefix */
export function mkdtempSync(prefix) {
  const path = prefix + crypto.randomUUID().slice(0, 6);
  mkdirSync(path);
  return path;
}

/** @type {(from: Path, to: Path) => void} */
export function renameSync(from, to) {
  const target = at('rename', to, (...place) => place);
  at('rename', from, (folder, name) => folder.renameAt(name, ...target));
}

/** @type {(target: Path, path: Path) => void} */
export const symlinkSync = (target, path) =>
  at('symlink', path, (folder, name) => void folder.symlinkAt(textOf(target), name));

/** @type {(path: Path) => void} */
export const unlinkSync = (path) =>
  at('unlink', path, (folder, name) => void folder.unlinkFileAt(name));

/** @type {(path: Path) => void} */
export const rmdirSync = (path) =>
  at('rmdir', path, (folder, name) => void folder.removeDirectoryAt(name));

/** @type {(path: Path, options?: { recursive?: boolean, force?: boolean }) => void} */
export function rmSync(path, options) {
  const stats = lstatSync(path, { throwIfNoEntry: !options?.force });
  if (!stats?.isDirectory()) return stats && unlinkSync(path);
  if (!options?.recursive) throw fileError('is-directory', 'rm', path);
  for (const { name } of listing(textOf(path))) rmSync(join(textOf(path), name), options);
  rmdirSync(path);
}
