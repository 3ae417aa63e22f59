// An application passes clients to its tools in the context of a run. If `function` names only the agent, nothing
// does that, and the tools often turn their failure into a text for the model.

import { warnOnce } from '../activation.js';
import { program } from '../source.js';

/** Libraries look for these on any object. */
const PROBES = /^(then|toJSON|length|nodeType)$|^[_$@]/;

/** @type {(name: string, advice?: string) => void} */
const warn = (name, advice = '') =>
  warnOnce(
    `the program reads \`${name}\` from the context of its run, but nothing supplies it; ${advice}` +
      'let `function` be a function or an expression `(text) => …` that runs the agent with its context',
  );

/** @type {(fields: object) => object} Returns a context that warns if the program reads another field. */
export function watched(fields) {
  // Unlike a proxy itself, an object with one as its prototype can be cloned.
  const missing = new Proxy(
    {},
    {
      get(target, name, receiver) {
        if (typeof name === 'string' && !(name in target) && !PROBES.test(name))
          warn(name, "set plain data with `config = { … }` in the agent's section, or else ");
        return Reflect.get(target, name, receiver);
      },
    },
  );
  return Object.setPrototypeOf({ ...fields }, missing);
}

/**
 * For a framework that makes the context itself, so that only the program's code shows what it needs.
 *
 * @param {string} word The name of the context.
 * @param {RegExp} use What follows the word. Its group is the field.
 * @param {(name: string) => boolean} [isSupplied]
 */
export function warnOfUses(word, use, isSupplied = () => false) {
  for (const rest of program.code.split(word).slice(1)) {
    const [found, name = word] = rest.match(use) ?? [];
    if (found !== undefined && !isSupplied(name)) warn(name);
  }
}
