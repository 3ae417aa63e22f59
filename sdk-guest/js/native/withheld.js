// Warns if the program looks for a file that the build has left out.

import fs from 'node:fs';
import { homedir } from 'node:os';
import { dirname, join, resolve, sep } from 'node:path';
import { fileURLToPath } from 'node:url';
import { warnOnce } from '../program/activation.js';
import { digestOfName } from '../program/files/omitted.js';
import { placesOf, program } from './layer/source.js';
import { wrap } from './wrap.js';

const LOOKS = ['access', 'copyFile', 'cp', 'exists', 'lstat', 'open', 'readFile', 'stat'];
const LISTS = ['opendir', 'readdir'];
const SETTINGS = /(config|settings).*\.json$|(\/config|\/\.\w+rc|\.(cfg|conf|env|ini|toml|ya?ml))$/;
const { existsSync } = fs;
/** @type {string[][] | undefined} */
let withheld;
/** @type {Array<[string, string, number[]]> | undefined} */
let omitted;

/** @param {string} path */
function checkHome(path) {
  const name = path.slice(homedir().length);
  if (!path.startsWith(`${homedir()}/`) || !SETTINGS.test(name) || existsSync(path)) return;
  // Libraries look for many optional files.
  if (new Error().stack?.includes('/node_modules/')) return;
  warnOnce(
    `the program did not find ~${name}, as its home folder is not yours; ` +
      'if it needs these settings, point it to a file in the project or in a granted folder',
  );
}

/** @type {(path: string, lists: boolean) => void} */
function checkUntracked(path, lists) {
  const cure = 'use `git add` or `include` for source, and grant a folder with data in `directories`';
  omitted ??= Object.entries(program.omitted ?? {}).map(([name, digests]) => [
    join(placesOf(`${name}/`)[0], sep),
    name,
    digests,
  ]);
  for (const [place, folder, digests] of omitted) {
    if (!`${path}/`.startsWith(place)) continue;
    const [name] = path.slice(place.length).split('/');
    if (name ? digests.includes(digestOfName(name)) && !existsSync(place + name) : lists) {
      const what = name ? join(folder, name) : `all files in ${folder}`;
      warnOnce(`the program looks for ${what}, but gets only what Git tracks; ${cure}`);
    }
  }
}

/** @type {(target: unknown, lists: boolean, isDeep: boolean) => void} */
function check(target, lists, isDeep) {
  const given =
    target instanceof URL && target.protocol === 'file:' ? fileURLToPath(target) : target;
  if (typeof given !== 'string' || given.includes('/node_modules/')) return;
  const path = resolve(given);
  checkHome(path);
  checkUntracked(path, lists);
  withheld ??= Object.entries(program.withheld).map((entry) => [placesOf(entry[0])[0], ...entry]);
  for (const [file, name, reason] of withheld) {
    const isBelow = isDeep ? file.startsWith(`${path}/`) : dirname(file) === path;
    const isWanted =
      `${path}/`.startsWith(`${file}/`) ||
      (lists && isBelow && !/(^|\/)\.\w|^manes\.toml$/.test(name));
    if (isWanted && !existsSync(file))
      warnOnce(`the program looks for ${name}, but was not given it, as ${reason}`);
  }
}

export function watchWithheld() {
  for (const name of [...LOOKS, ...LISTS]) {
    /** @type {Parameters<typeof wrap>[2]} */
    const checked = (real, given) => {
      check(given[0], LISTS.includes(name), given[1]?.recursive);
      return real(...given);
    };
    wrap(fs, name, checked);
    wrap(fs, `${name}Sync`, checked);
    wrap(fs.promises, name, checked);
  }
}
