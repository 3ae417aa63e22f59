// A script gets the event as its arguments and its standard input, and what it prints is its result.

import { warnOnce } from './activation.js';
import { filled, textOf } from './input.js';
import { Keyboard } from './kept/keyboard.js';
import process from './node/process.js';
import { settings } from './settings.js';
import { isScript, program, ROOT } from './source.js';
import { stdin, stdout } from './stdio.js';

/** @typedef {import('../index.js').Event} Event */

let hasReadArguments = false;

/** @param {Event} event */
export function beginScript(event) {
  const data = textOf(event) ?? event.data;
  const text = Buffer.from(data).toString();
  const { args } = settings();
  stdin.data = data;
  stdin.isArgument = typeof data === 'string' && String(args).includes('{text}');
  if (settings().keep?.includes('variables')) stdin.keyboard = new Keyboard(text);
  stdout.isResult = true;
  // The file of a function must not take itself for the main module.
  const path = isScript() ? `${ROOT}/${program.source}` : process.argv[1];
  process.argv = new Proxy(['node', path, ...(args ? filled(args, event, text) : [text])], {
    get(argv, name) {
      hasReadArguments ||= Number(String(name)) >= 2;
      return Reflect.get(argv, name);
    },
  });
}

/**
 * Warns if the script has succeeded without doing what its user expects.
 *
 * @param {Event} event
 * @param {unknown} output
 * @param {object | undefined} exports
 * @param {boolean} remembers Whether it has changed the memory.
 */
export function reviewScript(event, output, exports, remembers) {
  const names = Object.keys(exports ?? {}).filter((name) => name !== 'default');
  const choice =
    names.length > 0
      ? `one of its exports (${names.join(', ')})`
      : 'a function, a graph or an agent';
  const advice = `let \`function\` in the agent's section name ${choice}`;
  if (!output) {
    warnOnce(
      `${program.source} has printed nothing, so the result is empty; if it only defines things, ${advice}`,
    );
  } else if (textOf(event) && !hasReadArguments && !stdin.wasRead) {
    warnOnce(
      `${program.source} has read neither its arguments nor its input, so it ignores the text; ${advice}`,
    );
  }
  if (event.thread && !remembers && !program.usesMemory) {
    warnOnce(
      'a script starts anew for each event, and forgets the conversation; to keep it, ' +
        (stdin.keyboard ? '' : 'add `keep = ["variables"]` to a chat for the terminal, or ') +
        `let \`function\` in the agent's section name its agent or graph, and add \`memory = ["thread/*"]\``,
    );
  }
}
