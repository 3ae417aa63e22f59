// The ways in which a handler can fail, and the failure that the host gets for each of them.

import { printStack, SHOW_STACK } from './stacks.js';

/** The event cannot be handled. A later attempt would not help. */
export class Reject extends Error {
  name = 'Reject';
}

/**
 * Returns a delay in whole milliseconds, or throws if the host cannot wait so long. A time in the past needs no delay.
 * @param {number} ms
 * @returns {number}
 */
export function checkedDelay(ms) {
  const whole = Math.max(Math.round(ms), 0);
  if (whole < 2 ** 32) return whole;
  throw new RangeError(
    `a delay of ${ms} ms is not possible; the limit is 49 days, so wait in steps`,
  );
}

/** A later attempt may succeed. */
export class Retry extends Error {
  name = 'Retry';

  constructor(reason, delayMs = 0) {
    super(reason);
    this.delayMs = checkedDelay(delayMs);
  }
}

/** An entry of the memory has another version than expected. */
export class Conflict extends Retry {
  name = 'Conflict';

  constructor(version) {
    super(`an entry of the memory has another version than expected: ${version}`);
    this.version = version;
  }
}

/** A model, a tool or a server gave no answer. */
export class CallError extends Error {
  name = 'CallError';

  constructor(code, message) {
    super(message);
    this.code = code;
  }
}

/** Delay before the next attempt if a model, a tool or a server is unavailable. */
const UNAVAILABLE_MS = 30_000;

/** The number of calls so far. */
export let callCount = 0;

/** Calls a function of the host. Its error is a variant, which becomes a `CallError`. */
export function call(host, ...args) {
  callCount += 1;
  try {
    return host(...args);
  } catch (error) {
    const { tag, val } = error.payload ?? {};
    if (val === SHOW_STACK) printStack();
    if (tag === 'conflict') throw new Conflict(val);
    throw tag ? new CallError(tag, val) : error;
  }
}

/** Returns whether an exception is one of the failures above, and not a mistake in the code. */
export const isFailure = (error) =>
  [Reject, Retry, CallError].some((type) => error instanceof type);

/** Converts an exception of a handler into the `failure` of `manes:agent/types`. */
export function failure(error) {
  // The engine takes a `u32` as a signed number.
  const retry = (reason, ms) => ({ tag: 'retry', val: { reason, afterMs: ms | 0 } });
  const reject = (reason) => ({ tag: 'reject', val: reason.toWellFormed() });
  if (error instanceof Retry) return retry(error.message.toWellFormed(), error.delayMs);
  if (error instanceof Reject) return reject(error.message);
  if (error instanceof CallError) {
    return error.code === 'unavailable'
      ? retry(error.message, UNAVAILABLE_MS)
      : reject(error.message);
  }
  return reject(describe(error));
}

/** Describes an unexpected exception with its type, message, file and line. */
function describe(error) {
  if (!(error instanceof Error))
    return `the handler threw ${JSON.stringify(error) ?? String(error)}`;
  const payload = typeof error.payload === 'object' ? ` ${JSON.stringify(error.payload)}` : '';
  const place = placeOf(error.stack);
  return `${error}${payload}${place && ` (${place})`}`;
}

/** Finds the first frame of a stack trace in a file of the author: `main.js:12`. */
function placeOf(stack) {
  const frames = [...String(stack).matchAll(/\(?([^\s(]+?):(\d+)(?::\d+)?\)?$/gm)];
  const [, file, line] =
    frames.find(([, path]) => !/^node:|^bundle$|(^|\/)(\.manes|node_modules)\//.test(path)) ?? [];
  return file ? `${file.replace(/^file:.*\//, '')}:${line}` : '';
}
