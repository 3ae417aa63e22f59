// Runs a server as if it were a process with pipes. It makes progress only while the client waits for it.

import { Readable } from 'node:stream';
import { config, log } from '../../index.js';
import { described } from '../failure.js';
import { runJobs } from '../jobs.js';
import { loadLate } from '../libraries.js';
import { hasOpenCalls, step } from '../loop.js';
import process, { exited } from '../node/process.js';
import { reportRejections } from '../rejections.js';
import { evaluate, program, ROOT } from '../source.js';
import { stderr, stdout } from '../stdio.js';
import { setTimeout, timers } from '../timers.js';
import { encoded } from '../bytes.js';
import { afterRequest } from './cleanup.js';

const LAST_LINES_MAX = 4;
const LINE_CHARS_MAX = 200;

export class ServerProcess {
  #libraries;
  #stdin = Object.assign(new Readable({ read() {} }), { fd: 0, isTTY: false });
  /** @type {string[]} The end of its standard error, which often explains a failure. */
  #lastLines = [];
  /** @type {string | undefined} Why it does not run any more. */
  ending;

  /** @param {import('../libraries.js').Library[]} libraries They may keep a reference to the input. */
  constructor(libraries) {
    this.#libraries = libraries;
    Object.assign(process, { stdin: this.#stdin, cwd: () => '/' });
  }

  /** @param {(line: string) => void} receive */
  start(receive) {
    stdout.deliver = (text) => text.split('\n').forEach(receive);
    stderr.deliver = (text) => {
      log.info(text);
      const lines = text.split('\n').filter((line) => !/^\s*$|^\s+at /.test(line));
      this.#lastLines = [...this.#lastLines, ...lines].slice(-LAST_LINES_MAX);
    };
    process.argv = ['node', `${ROOT}/${program.source}`, ...JSON.parse(config('manes.args', '[]'))];
    loadLate(this.#libraries)
      .then(() => evaluate())
      .catch((error) => this.#crash(error));
  }

  /** @param {string} line */
  send(line) {
    queueMicrotask(() => this.#stdin.push(encoded(`${line}\n`)));
  }

  /**
   * Runs the event loop until there is an answer. Otherwise it throws an exception with the reason.
   *
   * @param {() => boolean} isAnswered
   * @param {number} [seconds] The longest wait.
   */
  runUntil(isAnswered, seconds) {
    const giveUp = () => (this.ending ??= `has not answered within ${seconds} s`);
    const limit = seconds ? setTimeout(giveUp, seconds * 1000) : undefined;
    const hasTimers = () => timers.size > (limit ? 1 : 0);
    this.#run(runJobs);
    // The host ends all requests of a capability with the call that it serves, so they are awaited here.
    while (!this.ending && (hasOpenCalls() || (!isAnswered() && hasTimers()))) this.#run(step);
    limit?.close();
    stderr.flush();
    for (const clean of afterRequest) clean();

    const words = this.#lastLines.splice(0).map((line) => line.slice(0, LINE_CHARS_MAX));
    if (isAnswered()) return;
    const reason = this.ending ?? this.#silence();
    throw new Error(
      `the MCP server ${reason}${words.length > 0 ? `; it wrote: ${words.join(' | ')}` : ''}`,
    );
  }

  #silence() {
    return this.#stdin.readableLength > 0
      ? 'does not read its standard input; it must use the stdio transport'
      : 'has not answered, and has nothing left to do';
  }

  /** @param {() => unknown} work */
  #run(work) {
    if (this.ending) return;
    try {
      work();
      if (!exited) runJobs();
      if (!exited) reportRejections();
    } catch (error) {
      this.#crash(error);
    }
    if (exited) this.ending ??= `has ended with the exit code ${exited.code}`;
  }

  /** @param {unknown} error */
  #crash(error) {
    if (exited) return;
    if (error instanceof Error) log.debug(String(error.stack));
    this.ending ??= `has ended with ${error instanceof Error ? described(error) : String(error)}`;
  }
}
