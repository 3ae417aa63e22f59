// The standard streams. A script reads the event's data, and its output is the result. All other output
// goes to the log.

import { EventEmitter } from 'node:events';
import { log } from '../index.js';
import { warnOnce } from './activation.js';
import { isBuilding } from './snapshot.js';

// oxlint-disable-next-line no-control-regex -- These codes begin with an escape.
const ERASED = /^[^\n]*(\x1b\[2K|(\r|\x1b\[([01]?G|999D))\x1b\[0?[JK])\r?/;

/** @type {(text: string) => string} Leaves out what a terminal would no longer show, such as a spinner. */
export const withoutErased = (text) =>
  text
    .split('\n')
    .map((line) => line.replace(ERASED, ''))
    .join('\n');

class Output extends EventEmitter {
  /** The text that has not gone to the log. */
  text = '';
  /** The last text that has gone to the log. */
  logged = '';
  /** Whether the text is the result of a script, and stays out of the log. */
  isResult = false;
  isTTY = false;
  writable = true;
  #decoder = new TextDecoder();

  /** @param {1 | 2} fd */
  constructor(fd) {
    super();
    this.fd = fd;
    /** @type {(lines: string) => void} */
    this.deliver = log[fd === 1 ? 'info' : 'warn'];
  }

  /**
   * @param {string | Uint8Array} chunk
   * @param {unknown[]} rest
   */
  write(chunk, ...rest) {
    const text = typeof chunk === 'string' ? chunk : this.#decoder.decode(chunk, { stream: true });
    if (!isBuilding()) this.text += text;
    if (text.endsWith('\n') && !this.isResult) this.flush();
    const done = rest.at(-1);
    if (typeof done === 'function') queueMicrotask(() => done());
    return true;
  }

  /** Removes the text, and returns it without the end of its last line. */
  take() {
    const { text } = this;
    this.text = '';
    return text.endsWith('\n') ? text.slice(0, -1) : text;
  }

  flush() {
    const text = this.take();
    if (!text) return;
    this.logged = text;
    this.deliver(text);
  }
}

class Input extends EventEmitter {
  /** @type {string | Uint8Array} The data that nothing has read. */
  data = '';
  wasRead = false;
  /** Whether `args` carry the same text. */
  isArgument = false;
  /** @type {{ answer: (prompt: string) => string | undefined, isWaiting: boolean } | undefined} It takes the place of the lines. */
  keyboard;
  fd = 0;
  isTTY = false;
  /** @type {BufferEncoding | undefined} */
  #encoding;
  #isFlowing = false;

  constructor() {
    super();
    this.on('newListener', (name) => (name === 'data' || name === 'readable') && this.resume());
  }

  /** @param {BufferEncoding} encoding */
  setEncoding(encoding) {
    this.#encoding = encoding;
    return this;
  }

  read() {
    if (this.isArgument && this.data.length > 0) {
      warnOnce(
        'the script got the text twice, in `args` and on its standard input; if it uses both, remove `{text}` from `args`',
      );
    }
    return this.take();
  }

  /** Removes the data, and returns it. */
  take() {
    if (this.data.length === 0) return null;
    const bytes = Buffer.from(this.data);
    this.data = '';
    this.wasRead = true;
    return this.#encoding ? bytes.toString(this.#encoding) : bytes;
  }

  resume() {
    if (this.#isFlowing) return this;
    this.#isFlowing = true;
    setImmediate(() => {
      this.emit('readable');
      if (this.data.length > 0) this.emit('data', this.read());
      this.emit('end');
      this.emit('close');
    });
    return this;
  }

  async *[Symbol.asyncIterator]() {
    if (this.data.length > 0) yield this.read();
  }
}

export const stdin = new Input();
export const stdout = new Output(1);
export const stderr = new Output(2);
