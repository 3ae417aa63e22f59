// The ways in which a turn ends: with an answer, an exception or `process.exit`, or because nothing is left to do.

import { stripVTControlCharacters } from 'node:util';
import { sent } from '../component/events.js';
import { isFailure, Reject } from '../errors.js';
import { log } from '../index.js';
import { printTrace } from '../stacks.js';
import { activation, warnOnce } from '../program/activation.js';
import { lastSteps } from '../program/ending.js';
import { described, failureOf } from '../program/failure.js';
import { hasStored } from '../program/frameworks/stored.js';
import { offeredElsewhere } from '../program/own/dispatched.js';
import { warnOfIdleRules } from '../program/own/names.js';
import { draftOf } from '../program/result.js';
import { reviewScript } from '../program/script.js';
import { settings } from '../program/settings.js';
import { program } from '../program/source.js';
import { stderr, stdin, stdout, withoutErased } from '../program/stdio.js';
import { warnOfLostTurns } from '../program/unfinished.js';
import { awaitsQuiet, finishBackground } from './background.js';
import { quit, send } from './channel.js';
import { refuseRequests } from './requests.js';
import { keepOwnFrames } from './stack.js';
import { mute } from './terminal.js';
import { OUTCOME, toWire } from './wire.js';

export class Ending {
  /** Whether the top level of a script has run to its end. */
  hasReturned = false;
  /** @type {object | undefined} Those of a script. */
  exports;
  /** @type {any} The answer, once there is one. */
  #draft;
  #hasExited = false;
  #isStoring = false;

  /** @param {boolean} prints Whether the program runs as a script. */
  constructor(prints) {
    this.prints = prints;
    process.exit = (code = process.exitCode) => {
      this.#exit(Number(code ?? 0));
      // The process is still there only if storing its state is async.
      throw new Error('process.exit was called');
    };
    process.on('uncaughtException', (error) => {
      if (process.listenerCount('uncaughtException') === 1) this.fail(error);
    });
    process.on('beforeExit', () => awaitsQuiet || this.#idle());
  }

  get event() {
    return /** @type {import('../index.js').Event} */ (activation.event);
  }

  #idle() {
    if (!this.hasReturned && !stdin.keyboard?.isWaiting)
      return this.fail(new Reject('the program waits for a promise that nothing can resolve'));
    // The script's own listeners may still start work.
    process.once('exit', (code) => this.#exit(code, false));
  }

  /** @type {(code: number, emits?: boolean) => void} */
  #exit(code, emits = true) {
    if (this.#hasExited) return;
    this.#hasExited = true;
    if (emits) process.emit('exit', code);
    if (code !== 0) {
      const reason = stderr.logged && `: ${stderr.logged.split('\n')[0]}`;
      this.fail(new Reject(`${program.source} ended with the exit code ${code}${reason}`));
    }
    if (settings().only_load) this.report('ok', []);
    if (!this.prints && !this.#draft)
      log.warn(
        'the program has called process.exit before it had an answer, so the result is empty',
      );
    this.#draft ??= draftOf(
      `${this.event.topic}.done`,
      this.prints ? stripVTControlCharacters(withoutErased(stdout.take())) : undefined,
    );
    this.#succeed();
  }

  /** @param {unknown} result */
  async answer(result) {
    this.#draft ??= draftOf(`${this.event.topic}.done`, result);
    await finishBackground();
    this.#exit(0);
  }

  async #succeed() {
    if (this.#isStoring) return;
    this.#isStoring = true;
    mute();
    refuseRequests();
    try {
      for (const step of lastSteps) {
        const result = step();
        if (result instanceof Promise) await result;
      }
      if (this.prints) reviewScript(this.event, this.#draft.data, this.exports, hasStored());
      warnOfLostTurns();
      warnOfIdleRules(offeredElsewhere);
      this.report('ok', [sent({ ...this.#draft, extensions: activation.extensions ?? {} })]);
    } catch (error) {
      this.report('err', failureOf(error));
    }
  }

  /** @param {unknown} error */
  fail(error) {
    if (this.#isStoring) return;
    if (error instanceof Error && !isFailure(error)) {
      printTrace(error);
      keepOwnFrames(error);
    }
    if (!this.#draft) this.report('err', failureOf(error));
    warnOnce(
      `the program has failed after its answer: ${error instanceof Error ? described(error) : error}`,
    );
    if (this.#hasExited) this.#succeed();
  }

  /** @type {(tag: 'ok' | 'err', val: unknown) => void} Sends the result of `handle`, and ends the process. */
  report(tag, val) {
    stdout.flush();
    stderr.flush();
    send({ end: toWire({ tag, val }, OUTCOME) });
    quit(0);
  }
}
