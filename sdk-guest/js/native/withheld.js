// Warns if the program looks for a file that the build has left out.

import fs from 'node:fs';
import { dirname, relative, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { warnOnce } from '../program/activation.js';
import { program, ROOT } from './layer/source.js';
import { wrap } from './wrap.js';

const LOOKS = ['access', 'copyFile', 'cp', 'exists', 'lstat', 'open', 'readFile', 'stat'];
const LISTS = ['opendir', 'readdir'];
const { existsSync } = fs;

/** @type {(target: unknown, lists: boolean, isDeep: boolean) => void} */
function check(target, lists, isDeep) {
  const given =
    target instanceof URL && target.protocol === 'file:' ? fileURLToPath(target) : target;
  if (typeof given !== 'string' || given.includes('/node_modules/')) return;
  const path = relative(ROOT, resolve(given)) || '.';
  for (const [name, reason] of Object.entries(program.withheld)) {
    const isBelow = isDeep ? path === '.' || name.startsWith(`${path}/`) : dirname(name) === path;
    const isWanted =
      `${path}/`.startsWith(`${name}/`) ||
      (lists && isBelow && !/(^|\/)\.|^manes\.toml$/.test(name));
    if (isWanted && !existsSync(resolve(ROOT, name)))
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
