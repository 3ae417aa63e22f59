// A spare process loads the program before its turn. It waits for the turn as soon as the program needs the event, the clock, a random
// value or the host, or begins anything that takes real time. This module adds the blocking functions of Node that could tell the time.

import childProcess from 'node:child_process';
import fs from 'node:fs';
import { turn } from './channel.js';
import { wrap } from './wrap.js';

/** @type {(module: object, names: string[], isExempt?: (first: unknown) => boolean) => void} */
function holdBack(module, names, isExempt) {
  for (const name of names) {
    wrap(module, name, (real, given) => {
      if (!isExempt?.(given[0])) turn();
      return real(...given);
    });
  }
}

/** @param {unknown} path The times of these files do not depend on the turn. */
const isLibrary = (path) => String(path).includes('/node_modules/');

export function holdBackUntilTurn() {
  holdBack(childProcess, ['execFileSync', 'execSync', 'spawnSync']);
  holdBack(fs, ['fstat', 'fstatSync', 'lstat', 'lstatSync', 'stat', 'statSync'], isLibrary);
  holdBack(fs.promises, ['lstat', 'open', 'stat'], isLibrary);
  holdBack(process, ['hrtime', 'uptime']);
  holdBack(process.hrtime, ['bigint']);
}
