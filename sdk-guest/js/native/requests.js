// The open requests to the driver. This module also takes the place of `program/loop.js`.

import { keepAlive, listen, receive, send } from './channel.js';
import { moment, momentOf, reach } from './moments.js';

/**
 * @typedef {object} Open
 * @property {string} call
 * @property {import('./moments.js').Moment} moment
 * @property {string[]} pieces
 * @property {{ result?: any }} [end]
 * @property {() => void} [report]
 */

/** @type {Map<number, Open>} */
const open = new Map();
let count = 0;
let isEnding = false;

/** @type {(id: number) => Open} */
function requestOf(id) {
  const request = open.get(id);
  if (request) return request;
  throw new Error(`the call ${id} is not open`);
}

/** @type {(request: Open, answer: import('./channel.js').Answer) => void} */
function note(request, answer) {
  // Whichever task needs a stored value first loads it for all, so that must not change this task.
  if (!/^(memory|context)\./.test(request.call)) request.moment = momentOf(request.moment, answer);
  if (answer.piece === undefined) request.end = answer;
  else request.pieces.push(answer.piece);
}

listen((answer) => {
  const request = open.get(answer.id);
  if (!request) return;
  note(request, answer);
  reach(request.moment);
  request.report?.();
});

/** @type {(call: string, args: unknown[]) => number} */
export function start(call, args) {
  if (isEnding && !call.startsWith('memory.')) throw new Error('the program has ended');
  const id = (count += 1);
  send({ id, call, args });
  open.set(id, { call, moment, pieces: [] });
  return id;
}

/** From now on, only the program's state may still be stored. */
export function refuseRequests() {
  isEnding = true;
}

/** @param {number} id Blocks, and returns the next piece, or null after the last one. */
export function read(id) {
  const request = requestOf(id);
  if (request.pieces.length === 0 && !request.end) note(request, receive(id));
  reach(request.moment);
  return request.pieces.shift() ?? null;
}

/** @param {number} id Blocks, and returns the result. It includes the pieces that nobody has read. */
export function finish(id) {
  const request = requestOf(id);
  while (!request.end) note(request, receive(id));
  unwatch(id);
  open.delete(id);
  reach(request.moment);
  const { result } = request.end;
  if (request.pieces.length === 0 || 'Err' in result) return result;
  return { Ok: request.pieces.join('') + result.Ok };
}

/** @param {number} id */
export function cancel(id) {
  unwatch(id);
  if (open.has(id) && !requestOf(id).end) send({ cancel: id });
  open.delete(id);
}

export const hasOpenCalls = (kinds = /^/) =>
  [...open.values()].some(({ call, report }) => report && kinds.test(call));

/** @type {(id: number, report: () => void) => void} Calls `report` for each piece, and for the result. */
export function watch(id, report) {
  requestOf(id).report = report;
  keepAlive(true);
}

/** @param {number} id */
export function unwatch(id) {
  delete open.get(id)?.report;
  keepAlive(hasOpenCalls());
}

/** @param {number} id A call to cancel, unless it has ended. */
export function abandon(id) {
  if (open.get(id)?.report) cancel(id);
}

/** @type {(id: number) => Promise<void>} */
export const whenEnded = (id) =>
  new Promise((resolve) => watch(id, () => requestOf(id).end && resolve(unwatch(id))));
