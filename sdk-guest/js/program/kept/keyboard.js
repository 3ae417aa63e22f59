// Lets each event of a thread answer one question of a script. Until the script makes a request, typing its
// earlier answers again brings it back there. After that, only its variables can be kept.

import { callCount, Reject } from '../../errors.js';
import { load, store } from '../frameworks/stored.js';
import { activation, warnOnce } from '../activation.js';
import { atEnd } from '../ending.js';
import { keptPrefix } from '../lending.js';
import { program } from '../source.js';
import { stdout } from '../stdio.js';
import { continueVariables } from './variables.js';

/** @type {(prompt: string) => string} */
const unanswerable = (prompt) =>
  `no event can answer "${prompt.trim()}", because the script would have to repeat its requests or writes to get there; ` +
  'let `function` name a function that takes all answers at once, or start afresh in a new thread';

/** A chat can word its one question differently in each round, and then works although the texts differ. */
function mayLoop() {
  const { code } = program;
  // A function can only call itself, directly or through others, if a call comes before the end of a definition.
  const definitions = code.matchAll(/^( *)(?:async )?(?:function|const|let|var) (\w+)(?=(.*\n(?:\1 .*\n)*))/gm);
  return (
    /\bwhile \(|\bfor \([^;)]*;|\bfor await \(/.test(code) ||
    [...definitions].some(({ 2: name, 3: body, index }) =>
      new RegExp(`(?<![.\\w])${name}\\(`).test(code.slice(0, index) + body),
    )
  );
}

export class Keyboard {
  #text;
  #prefix = keptPrefix('variables')?.replace(/\/$/, '-answers/');
  /** @type {Array<[prompt: string, answer: string, size?: number]>} A script of this size cannot reach the question again. */
  #earlier = (this.#prefix && load(this.#prefix)) || [];
  /** @type {string[]} */
  #asked = [];
  #calls = callCount;
  #hasEnded = false;

  /** @param {string} text */
  constructor(text) {
    this.#text = text;
    const open = this.#earlier.find(([, , size]) => size === program.code.length);
    if (open) throw new Reject(unanswerable(open[0]));
    // After a script that has ended by itself, the next event starts a new one.
    atEnd(
      () => this.#hasEnded || this.#earlier.length === 0 || store(String(this.#prefix), undefined),
    );
  }

  /** @param {string} prompt Returns the answer, or undefined if the script ends here. */
  answer(prompt) {
    const number = this.#asked.push(prompt) - 1;
    if (number < this.#earlier.length && this.#earlier[number][0] !== prompt) {
      warnOnce('the script has other questions now, so it starts afresh');
      this.#earlier.length = number;
    }
    if (number < this.#earlier.length) return this.#earlier[number][1];
    if (number === this.#earlier.length) return this.#begin();
    if (!this.#hasEnded) this.#end(this.#asked[number - 1], prompt);
    this.#hasEnded = true;
    return undefined;
  }

  #hasActed() {
    return activation.hasActed || callCount > this.#calls;
  }

  #begin() {
    const hasActed = this.#hasActed();
    if (continueVariables(true, () => this.#hasEnded) || this.#earlier.length > 0) {
      // The user has already seen that.
      stdout.take();
      if (hasActed)
        warnOnce(
          'the script makes requests or writes before its question, and has repeated them for this turn',
        );
    }
    activation.hasActed = false;
    this.#calls = callCount;
    return this.#text;
  }

  /** @type {(answered: string, prompt: string) => void} */
  #end(answered, prompt) {
    const number = this.#asked.indexOf(prompt);
    if (number === this.#earlier.length) return;
    stdout.write(prompt.trim());
    if (!this.#prefix) {
      warnOnce(
        'the script asks for more input, and ends there; name a thread to answer it with the next event',
      );
    } else if (number < this.#earlier.length || (this.#hasActed() && mayLoop())) {
      warnOnce(
        `the next event cannot answer "${prompt.trim()}", so it answers "${answered.trim()}" again; ` +
          'if that is wrong, let `function` name a function that takes all answers at once',
      );
    } else if (this.#hasActed()) {
      warnOnce(unanswerable(prompt));
      store(this.#prefix, [[prompt, '', program.code.length]]);
    } else {
      if (number === 1)
        warnOnce(`the text has answered the first question of the script: ${answered.trim()}`);
      store(this.#prefix, [...this.#earlier, [answered, this.#text]]);
    }
  }
}
