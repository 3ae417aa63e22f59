// A spare process loads the program before its turn. It waits for the turn as soon as the program needs the event, the clock, a random
// value or the host, or begins anything that takes real time. This module adds the blocking functions of Node that could tell the time.

import childProcess from 'node:child_process';
import fs from 'node:fs';
import { turn, waited } from './channel.js';
import { wrap } from './wrap.js';

/** @type {(module: object, names: string[], isExempt?: (...given: any[]) => boolean) => void} */
function holdBack(module, names, isExempt) {
  for (const name of names) {
    wrap(module, name, (real, given) => {
      if (!isExempt?.(...given)) turn();
      return real(...given);
    });
  }
}

/** @param {unknown} path The times of these files do not depend on the turn. */
const isLibrary = (path) => String(path).includes('/node_modules/');

/** @type {(path: unknown, flags: unknown) => boolean} */
const onlyReads = (_, flags) => !flags || flags === 'r' || typeof flags === 'function';

/** The functions of `fs` that give a file a new time. */
const CHANGES = /^(append|copy|cp|[fl]?(chmod|chown|truncate|utimes)|(sym|un)?link|mk|rename|rm|writeFile)/;

export function holdBackUntilTurn() {
  holdBack(childProcess, ['execFileSync', 'execSync', 'spawnSync']);
  holdBack(fs, ['fstat', 'fstatSync', 'lstat', 'lstatSync', 'stat', 'statSync'], isLibrary);
  holdBack(fs.promises, ['lstat', 'open', 'stat'], isLibrary);
  holdBack(fs, ['open', 'openSync'], onlyReads);
  for (const module of [fs, fs.promises]) {
    const names = Object.keys(module).filter((name) => CHANGES.test(name));
    holdBack(module, names);
  }
  wrap(process, 'uptime', (real) => (turn(), real() - waited));
  holdBack(process, ['hrtime']);
  holdBack(process.hrtime, ['bigint']);
}
