// The lines of a stream. A server without an SDK reads its requests this way.

import { EventEmitter } from 'node:events';
import { Readable } from 'node:stream';

export class Interface extends EventEmitter {
  closed = false;
  #decoder = new TextDecoder();
  #rest = '';

  /** @param {Readable} input */
  constructor(input) {
    super();
    this.input = input;
    input.on('data', this.#take);
    input.on('error', (error) => this.emit('error', error));
    input.on('end', () => {
      if (this.#rest) this.#take('\n');
      this.close();
    });
  }

  /** @param {string | Uint8Array} chunk */
  #take = (chunk) => {
    const text = typeof chunk === 'string' ? chunk : this.#decoder.decode(chunk, { stream: true });
    const lines = (this.#rest + text).split('\n');
    this.#rest = lines.pop() ?? '';
    for (const line of lines)
      if (!this.closed) this.emit('line', line.endsWith('\r') ? line.slice(0, -1) : line);
  };

  close() {
    if (this.closed) return;
    this.closed = true;
    this.input.off('data', this.#take).pause();
    this.emit('close');
  }

  [Symbol.asyncIterator]() {
    const lines = new Readable({ objectMode: true, read() {} });
    this.on('line', (line) => lines.push(line));
    this.on('error', (error) => lines.destroy(error));
    this.on('close', () => lines.push(null));
    return lines[Symbol.asyncIterator]();
  }
}

/** @param {Readable | { input: Readable }} options */
export const createInterface = (options) =>
  new Interface('input' in options ? options.input : options);
