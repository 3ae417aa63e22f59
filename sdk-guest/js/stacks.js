// Stacks on standard error, where the host finds them.

import { writeError } from '#host';

/** With this error, a replay asks for the stack of the call at which it stops. */
export const SHOW_STACK = 'manes:show-stack';
/** A started call returns the largest `u64` in place of that error. The engine reads it as signed. */
export const SHOW_STACK_ID = -1;
/** The host keeps 4 KiB of standard error. */
const LENGTH_MAX = 3000;
const MESSAGE_MAX = 400;

/** @param {Error} error Writes the stack trace of an uncaught exception. */
export function printTrace(error) {
  const frames = fit(String(error.stack).match(/^ {4}at .*/gm) ?? []);
  const message = `${error.name}: ${error.message}`.slice(0, MESSAGE_MAX);
  writeError(`${[message, ...frames].join('\n')}\n`);
}

/** Writes the running functions of the author as one line of JSON, the innermost first. */
export function printStack() {
  const frames = [...String(new Error().stack).matchAll(/^ {4}at (.*?) \(([^:\n]+):(\d+)\)$/gm)]
    .filter(([, , file]) => !/^bundle$|(^|\/)\.manes\//.test(file))
    .map(([, name, file, line]) => JSON.stringify({ function: name, file, line: Number(line) }));
  writeError(`manes:stack [${fit(frames)}]\n`);
}

/** @param {string[]} frames Leaves out the end of a long stack. */
function fit(frames) {
  let length = 0;
  return frames.filter((frame) => {
    length += frame.length + 1;
    return length <= LENGTH_MAX;
  });
}
