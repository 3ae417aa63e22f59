// The files that count as source: those that Git tracks, and those that the manifest lists in `include`.

import { spawnSync } from 'node:child_process';
import { existsSync, readFileSync, realpathSync } from 'node:fs';
import { basename, dirname, join, parse, relative, resolve, sep } from 'node:path';

/**
 * @typedef {object} Tracked
 * @property {(path: string) => boolean} has A folder counts if it contains source. A link counts only together with its target.
 * @property {string[]} listed The real paths of `include`.
 * @property {string[]} inputs The files that change with the result. Some do not exist before `git init`.
 */

export const UNTRACKED = 'Git does not track it';
const CODE = /\.[cm]?[jt]sx?$/;
/** The bundler takes every file that fits such an import. */
const WILDCARD = /\b(import|require)\s*\(\s*(`\.[^`]*\$\{|['"]\.[^'"]*['"]\s*\+)/;

/** @type {(folder: string) => string[]} Returns it with all folders around it. */
export const upwards = (folder) => [
  folder,
  ...(dirname(folder) === folder ? [] : upwards(dirname(folder))),
];

/** @type {(path: string) => string} */
export const fromManifest = (path) =>
  relative(realpathSync(process.env.MANES_PROJECT || '.'), path);

/** @type {(path: string) => string} Says how a file or a folder becomes source. */
export const storing = (path) =>
  `store source with \`git add\` or \`include = [${JSON.stringify(fromManifest(path))}]\``;

/** @type {(repository: string, ...words: string[]) => string[]} */
function ask(repository, ...words) {
  const options = { cwd: repository, maxBuffer: Infinity };
  const { status, stdout, stderr, error } = spawnSync('git', words, options);
  if (status !== 0) {
    const why = error?.message ?? String(stderr).trim();
    console.log(`warning: Git cannot say what it tracks in ${repository}: ${why}`);
    return [];
  }
  const names = String(stdout).replace(/\n$/, '').split('\0');
  return names.filter(Boolean).map((name) => resolve(repository, name));
}

/**
 * Only the repositories of the program's modules count, because any other one may hold data.
 *
 * @param {string[]} modules They count as source too.
 * @returns {Tracked}
 */
export function trackedFiles(modules) {
  /** @type {(paths: string[]) => string[]} */
  const real = (paths) => paths.filter(existsSync).map((path) => realpathSync(path));
  const listed = real((process.env.MANES_INCLUDED ?? '').split('\n'));
  const repositories = real(['.', ...modules]).flatMap(
    (path) => upwards(path).find((folder) => existsSync(join(folder, '.git'))) ?? [],
  );
  const [files, inputs] = [[listed, real(modules)], [resolve('.git/index')]];
  for (const repository of new Set(repositories)) {
    files.push(ask(repository, 'ls-files', '-z', '--recurse-submodules'));
    inputs.push(...ask(repository, 'rev-parse', '--git-path', 'index'));
  }
  const paths = new Set();
  for (let path of files.flat()) for (; !paths.has(path); path = dirname(path)) paths.add(path);
  /** @param {string} path A listed folder brings everything in it that is not hidden. */
  const counts = (path) =>
    paths.has(path) ||
    listed.some((top) => path.startsWith(top + sep) && !path.includes(`${sep}.`, top.length));
  /** @param {string} path */
  const has = (path) =>
    counts(join(realpathSync(dirname(path)), basename(path))) && counts(realpathSync(path));
  return { has, listed, inputs };
}

/** @param {string[]} modules Throws if only a computed import has brought an untracked data file among them. */
export function checkImportedData(modules) {
  const data = modules.filter((path) => !CODE.test(path));
  if (data.length === 0) return;
  const code = modules.filter((path) => CODE.test(path));
  const text = code.map((path) => readFileSync(path, 'utf8')).join('\n');
  if (!WILDCARD.test(text)) return;
  const { has } = trackedFiles(code);
  /** @param {string} path */
  const isNamed = (path) =>
    [basename(path), parse(path).name].some((name) =>
      [...'\'"'].some((quote) => text.includes(`/${name}${quote}`)),
    );
  const stray = data.find((path) => !has(path) && !isNamed(path));
  if (stray) {
    throw new Error(
      `a computed import would store ${stray} in the ledger, although ${UNTRACKED}; ` +
        `read data from a granted folder, or ${storing(dirname(stray))}`,
    );
  }
}
