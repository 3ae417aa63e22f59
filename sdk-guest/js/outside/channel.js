// The lines between the process and the host.

import { closeSync, openSync, writeSync } from 'node:fs';
import { Worker } from 'node:worker_threads';

/** A thread reads the input, so that the process also ends while a function computes. */
const READER = `
  const { parentPort, workerData: fd } = require('node:worker_threads');
  let rest = '';
  new (require('node:net').Socket)({ fd, writable: false })
    .setEncoding('utf8')
    .on('data', (text) => {
      const lines = text.split('\\n');
      lines[0] = rest + lines[0];
      rest = lines.pop();
      for (const line of lines) parentPort.postMessage(line);
    })
    .on('close', () => {
      // The host starts the process as the leader of a group, which contains its children.
      try { process.kill(-process.pid, 'SIGKILL'); } finally { process.kill(process.pid, 'SIGKILL'); }
    });`;

/** @type {(path: string, mode: string) => number | undefined} */
function tryOpening(path, mode) {
  try {
    return openSync(path, mode);
  } catch {
    return undefined;
  }
}

/**
 * Moves a standard stream out of the reach of native code and child processes. Node has no `dup`, but a pipe
 * can be opened again, and a new file gets the lowest free number.
 *
 * @type {(standard: number, mode: string, replacement: string) => number}
 */
function moved(standard, mode, replacement) {
  const copy = tryOpening(`/proc/self/fd/${standard}`, mode);
  if (copy === undefined) return standard;
  closeSync(standard);
  if (tryOpening(replacement, mode) === undefined) openSync('/dev/null', mode);
  return copy;
}

/** @type {(receive: (message: any) => void) => (message: object) => void} Returns the function that sends. */
export function openChannel(receive) {
  const input = moved(0, 'r', '/dev/null');
  const output = moved(1, 'a', '/proc/self/fd/2');
  Object.defineProperty(process, 'stdout', { get: () => process.stderr });
  const options = { eval: true, workerData: input, resourceLimits: { codeRangeSizeMb: 8 } };
  new Worker(READER, options).on('message', (line) => receive(JSON.parse(line)));
  return (message) => {
    const bytes = Buffer.from(`${JSON.stringify(message)}\n`);
    for (let sent = 0; sent < bytes.length;) sent += writeSync(output, bytes, sent);
  };
}
