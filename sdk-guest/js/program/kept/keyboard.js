// Lets each event of a thread answer one question of a script. Until the script makes a request, typing its
// earlier answers again brings it back there. After that, only its variables can be kept.

import { callCount } from '../../errors.js';
import { ask, people, TO_ASK } from '../frameworks/people.js';
import { load, store } from '../frameworks/stored.js';
import { activation, warnOnce } from '../activation.js';
import { atEnd } from '../ending.js';
import { keptPrefix } from '../lending.js';
import { stdout, withoutErased } from '../stdio.js';
import { choicesIn } from './confirming.js';
import { continueVariables } from './variables.js';

/** The characters from the end of the output that people see. */
const SHOWN = 2000;
// oxlint-disable-next-line no-control-regex -- These codes begin with an escape.
const COLOURS = /\x1b\[[\d;?]*[a-z]/gi;

export class Keyboard {
  /** In the sandbox, a confirmation ends the turn like any other question. */
  static asksPeople = false;

  #text;
  #prefix = keptPrefix('variables')?.replace(/\/$/, '-answers/');
  /** @type {Array<[prompt: string, answer: string]>} */
  #earlier = (this.#prefix && load(this.#prefix)) || [];
  /** @type {string[]} */
  #asked = [];
  #calls = callCount;
  #hasEnded = false;

  /** @param {string} text */
  constructor(text) {
    this.#text = text;
    // After a script that has ended by itself, the next event starts a new one.
    atEnd(
      () => this.#hasEnded || this.#earlier.length === 0 || store(String(this.#prefix), undefined),
    );
  }

  /** Whether the script waits for the next event. */
  get isWaiting() {
    return this.#hasEnded;
  }

  /** @param {string} prompt Returns the answer, or undefined if the script ends here. */
  answer(prompt) {
    const confirmed = Keyboard.asksPeople ? this.#confirm(prompt) : undefined;
    if (confirmed !== undefined) return confirmed;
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

  /** @param {string} prompt No later event could answer a confirmation that follows a request, so people do. */
  #confirm(prompt) {
    const isInTurn = this.#asked.length > this.#earlier.length;
    if (!isInTurn || this.#asked.includes(prompt) || !this.#hasActed()) return undefined;
    const [yes, no] = choicesIn((prompt.trim() || stdout.text).replace(COLOURS, '')) ?? [];
    if (!yes) return undefined;
    const group = people();
    if (!group) return void warnOnce(`the script asks for a confirmation; ${TO_ASK}`);
    // The output may have a spinner, and the question has to be the same when the script catches up.
    const given = ask(
      group,
      (withoutErased(stdout.text) + prompt).replace(COLOURS, '').trim().slice(-SHOWN),
    );
    const answer = typeof given === 'boolean' ? [no, yes][Number(given)] : String(given);
    stdout.write(`${prompt.trimEnd()} ${answer}\n`);
    return answer;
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
    } else if (number < this.#earlier.length || this.#hasActed()) {
      warnOnce(
        `the next event cannot answer "${prompt.trim()}", so it answers "${answered.trim()}" again, ` +
          'because Manes repeats no request or write to return to a question; ' +
          'if that is wrong, let `function` name a function that takes all answers at once',
      );
    } else {
      if (number === 1)
        warnOnce(`the text has answered the first question of the script: ${answered.trim()}`);
      store(this.#prefix, [...this.#earlier, [answered, this.#text]]);
    }
  }
}
