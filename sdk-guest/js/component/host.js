// The functions of the host, as a component imports them.

import { getStderr } from 'wasi:cli/stderr';

export { attempt, config } from 'manes:agent/context';
export { write } from 'manes:agent/log';

/** The most that one call may write to a stream. */
const WRITE_MAX = 4096;

/** @param {string} text */
export function writeError(text) {
  const stream = getStderr();
  const bytes = new TextEncoder().encode(text);
  for (let start = 0; start < bytes.length; start += WRITE_MAX)
    stream.blockingWriteAndFlush(bytes.slice(start, start + WRITE_MAX));
  stream[Symbol.dispose]();
}
