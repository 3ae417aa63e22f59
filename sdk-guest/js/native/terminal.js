// Connects the standard streams and `readline` of Node with those of the layer.

import fs from 'node:fs';
import readline from 'node:readline';
import { Readable, Writable } from 'node:stream';
import { Keyboard } from '../program/kept/keyboard.js';
import { Interface, nextLine } from '../program/node/readline.js';
import { stderr, stdin, stdout } from '../program/stdio.js';
import { wrap } from './wrap.js';

let isMuted = false;

/** Drops what the program prints from now on. */
export function mute() {
  isMuted = true;
}

/** @param {typeof stdout} output A chat expects the methods of a terminal. */
function writerTo(output) {
  const stream = new Writable({
    write(chunk, _, done) {
      if (!isMuted) output.write(chunk);
      done();
    },
  });
  for (const name of ['clearLine', 'clearScreenDown', 'cursorTo', 'moveCursor'])
    Reflect.set(stream, name, Reflect.get(readline, name).bind(null, stream));
  return stream;
}

/** A command that adds piped input to its arguments must not get the text twice. */
const piped = () => (stdin.isArgument ? null : stdin.take());

class Questions extends Interface {
  input = process.stdin;
  output = process.stdout;
  line = '';
  pause = () => this;
  resume = () => this;
  /** @type {string[]} */
  history = [];
  getPrompt = () => '';
  write() {}
}

/** A chat that listens for data, but not for its end, gets what the user types. */
class Input extends Readable {
  hasInterface = false;
  isRaw = false;
  #hasTyped = false;

  constructor() {
    super();
    this.on('newListener', (name) => name === 'data' && setImmediate(() => this.#type()));
  }

  #isChat() {
    const isTaken = this.hasInterface || stdin.isArgument || (stdin.wasRead && !this.#hasTyped);
    const others = this.listenerCount('end') + this.listenerCount('keypress');
    return stdin.keyboard && !isTaken && this.listenerCount('data') > 0 && others === 0;
  }

  #type() {
    for (let line; this.#isChat() && (line = nextLine()) !== undefined;) {
      this.#hasTyped = true;
      // In raw mode, a terminal sends pasted text, and then a carriage return for Enter.
      for (const keys of this.isRaw ? [line, '\r'] : [`${line}\n`])
        this.emit('data', this.readableEncoding ? keys : Buffer.from(keys));
    }
  }

  _read() {
    // If `function` names the agent of a chat, the chat itself waits for its user forever.
    if (stdout.isResult && !this.#hasTyped && !this.#isChat()) this.push(piped());
  }

  setRawMode = (/** @type {boolean} */ isRaw) => Object.assign(this, { isRaw });
}

export function hookTerminal() {
  Keyboard.asksPeople = true;
  const input = new Input();
  const streams = { stdin: input, stdout: writerTo(stdout), stderr: writerTo(stderr) };
  Object.entries(streams).forEach(([name, stream], fd) => {
    const value = Object.assign(stream, { fd, ref: () => stream, unref: () => stream });
    Object.defineProperty(process, name, { value });
  });
  for (const module of [readline, readline.promises]) {
    wrap(module, 'createInterface', (real, given) => {
      if ((given[0]?.input ?? given[0]) !== input) return real(...given);
      input.hasInterface = true;
      return new Questions();
    });
  }
  // Loggers such as pino write to the descriptor.
  for (const name of ['write', 'writeSync']) {
    wrap(fs, name, (real, given) => {
      if (given[0] !== 1 || typeof given[1] !== 'string') return real(...given);
      streams.stdout.write(given[1]);
      const size = Buffer.byteLength(given[1]);
      return name === 'write' ? process.nextTick(given.at(-1), null, size, given[1]) : size;
    });
  }
  wrap(fs, 'readFileSync', (real, [path, options]) => {
    if (path !== 0 && path !== '/dev/stdin') return real(path, options);
    const bytes = Buffer.from(piped() ?? '');
    const encoding = typeof options === 'string' ? options : options?.encoding;
    return encoding ? bytes.toString(encoding) : bytes;
  });
}
