// `#calls` in a program. A call of the host can take any time, so the clock is read again after it.

import * as calls from '../component/calls.js';
import { expireClock } from './clock.js';
import { needEvent } from './snapshot.js';

export const { importedClass } = calls;

/** @type {(name: string, types: object, call: Function) => Function} */
export const imported = (name, types, call) =>
  calls.imported(name, types, (/** @type {unknown[]} */ ...given) => {
    needEvent(`calls the host's \`${name}\``);
    expireClock();
    return call(...given);
  });
