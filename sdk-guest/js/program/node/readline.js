// `readline` and `readline/promises` for the standard input, so that a chat for the terminal gets the
// event's data as what the user types. Prompts are not printed, because they are no part of the result.

import { EventEmitter } from 'node:events';
import { warnOnce } from '../activation.js';
import { stdin, stdout } from '../stdio.js';

/** @type {string[] | undefined} */
let lines;

/** @param {string} [prompt] */
export function nextLine(prompt = '') {
  if (stdin.keyboard) {
    stdin.wasRead = true;
    return stdin.keyboard.answer(prompt);
  }
  lines ??= stdin
    .take()
    ?.toString()
    .replace(/\r?\n$/, '')
    .split(/\r?\n/);
  return lines?.shift();
}

/**
 * A question after the last line ends the program, like the end of the input in Node.
 *
 * @param {string} prompt
 * @param {() => void} [close] It runs before that end.
 * @returns {string}
 */
export function answerTo(prompt, close) {
  const line = nextLine(prompt);
  if (line !== undefined) return line;
  if (!stdin.keyboard)
    warnOnce(
      'the script asks for more input than the event has, and ends there, so a chat forgets its conversation unless ' +
        `\`keep\` has "variables"; its question is "${prompt}"`,
    );
  close?.();
  return process.exit();
}

export class Interface extends EventEmitter {
  closed = false;

  constructor() {
    super();
    // If `function` names the agent of a chat, the chat itself waits for its user forever.
    if (stdout.isResult)
      this.on('newListener', (name) => name === 'line' && setImmediate(() => this.#emitLines()));
  }

  #emitLines() {
    while (!this.closed && this.listenerCount('line') > 0) {
      const line = nextLine();
      // A chat that goes on must not take this for its end, and exit before its answer.
      if (line === undefined && stdin.keyboard) return;
      if (line === undefined) this.close();
      else this.emit('line', line);
    }
  }

  /**
   * @param {unknown[]} given
   * @returns {Promise<string>}
   */
  question(...given) {
    const callback = given.at(-1);
    return new Promise((resolve) => {
      if (!stdout.isResult) return;
      setImmediate(() => {
        const line = answerTo(String(given[0]), () => this.close());
        if (typeof callback === 'function') callback(line);
        else resolve(line);
      });
    });
  }

  prompt() {}

  setPrompt() {}

  close() {
    if (this.closed) return;
    this.closed = true;
    this.emit('close');
  }

  async *[Symbol.asyncIterator]() {
    for (let line; !this.closed && (line = nextLine()) !== undefined;) yield line;
    this.close();
  }
}

/** @param {{ input?: unknown }} options */
export function createInterface(options) {
  if ((options.input ?? options) !== stdin)
    throw new TypeError('readline reads only process.stdin in the sandbox');
  return new Interface();
}
