// `#host` in a program.

import * as host from '../component/host.js';
import { inEachEvent, needEvent } from './snapshot.js';

export { config, writeError } from '../component/host.js';

export function attempt() {
  needEvent('reads the number of the attempt');
  return host.attempt();
}

/** @type {(level: string, message: string, fields: string[][]) => void} */
export const write = (level, message, fields) => inEachEvent(() => host.write(level, message, fields));
