// The lines between this process and the driver. `sdk-guest/native.md` describes them.

import { readSync, writeSync } from 'node:fs';
import { Socket } from 'node:net';
import { StringDecoder } from 'node:string_decoder';
import { withoutTask } from './moments.js';

/** @typedef {{ id: number, result?: any, piece?: string, time?: number, stream?: string }} Answer */

// A blocking call may wait for a request that began as an async one, so all answers use the first socket.
const fd = parseInt(String(process.env.MANES_CHANNEL));
delete process.env.MANES_CHANNEL;

const buffer = Buffer.allocUnsafe(2 ** 16);
const decoder = new StringDecoder();
/** @type {any[]} */
const inbox = [];
let unfinished = '';
/** @type {(answer: Answer) => void} */
let listener = () => {};
/** @type {any} The latest line that describes the turn. */
let described;
/** @type {Array<() => void>} */
const preparations = [];

/** @type {any} */
const socket = new Socket(/** @type {object} */ ({ fd, onread: { buffer, callback: accept } }));
socket.on('close', () => quit(1)).unref();

/** @type {(code: number) => void} Ends the process without running any more of the program. */
export const quit = (code) => /** @type {any} */ (process).reallyExit(code);

/** @param {number} size The number of new bytes in the buffer. */
function accept(size) {
  if (size === 0) quit(1);
  const lines = decoder.write(buffer.subarray(0, size)).split('\n');
  lines[0] = unfinished + lines[0];
  unfinished = String(lines.pop());
  for (const line of lines.map((text) => JSON.parse(text))) {
    if (line.config) {
      described = line;
      continue;
    }
    inbox.push(line);
    // The program handles one answer after the other, however closely they have arrived.
    withoutTask(() => setImmediate(() => inbox.length > 0 && listener(inbox.shift())));
  }
}

/** @type {<Result>(transfer: () => Result) => Result} */
function blocking(transfer) {
  socket._handle.setBlocking(true);
  try {
    return transfer();
  } catch (/** @type {any} */ error) {
    if (error.code !== 'EINTR') throw error;
    return blocking(transfer);
  } finally {
    socket._handle.setBlocking(false);
  }
}

const readMore = () => accept(blocking(() => readSync(fd, buffer)));

/** @param {object} line */
export function send(line) {
  turn();
  const bytes = Buffer.from(`${JSON.stringify(line)}\n`);
  for (let sent = 0; sent < bytes.length;) sent += blocking(() => writeSync(fd, bytes, sent));
}

/** @param {number} id Blocks until the next line for this request is there. */
export function receive(id) {
  for (;;) {
    const index = inbox.findIndex((line) => line.id === id);
    if (index >= 0) return inbox.splice(index, 1)[0];
    readMore();
  }
}

/** @param {typeof listener} handle It gets each line that no blocking call has taken. */
export function listen(handle) {
  listener = handle;
}

/** @param {boolean} isWaiting Whether Node has to stay alive for an answer. */
export const keepAlive = (isWaiting) => void socket[isWaiting ? 'ref' : 'unref']();

/** @param {() => boolean} isEnough */
function describedOnce(isEnough) {
  while (!isEnough()) readMore();
  return described;
}

/** @type {{ env: Record<string, string>, config: Record<string, string>, real_random: boolean, credentials?: string[] }} What all turns share. */
export const setup = describedOnce(() => described);

const { uptime } = process;
/** The seconds for which this process has waited for its turn. */
export let waited = 0;

/**
 * A spare process starts before its turn, and blocks here. So nothing of the turn is known earlier than without a spare, and
 * nothing leaves the process earlier.
 *
 * @returns {{ event: object, attempt: number, seed: string, time: number }}
 */
export function turn() {
  if (!described.event) {
    const since = uptime();
    describedOnce(() => described.event);
    waited = uptime() - since;
  }
  while (preparations.length > 0) preparations.shift()?.();
  return described;
}

/** @param {() => void} prepare It runs before anything else learns of the turn. */
export const beforeTurn = (prepare) => void preparations.push(prepare);
