// The user's own code, which the host passes to each new instance.

import { isPlaceholder, placeholder } from './absent.js';
import * as closures from './kept/closures.js';
import { loaded } from './libraries.js';
import { rememberMatches } from './matches.js';

/**
 * @typedef {object} Program
 * @property {string} source The path of the main file in the project.
 * @property {string} name The manifest's `function`, such as `app.agent`, `__main__` for a script, or `<mcp>` for a server.
 * @property {import('./input.js').Parameter} [parameter] What the function takes.
 * @property {string} code An expression: an async function that runs the modules.
 * @property {string[]} sources The paths of the modules.
 * @property {number[]} lines For each line of the code, an index of `sources` or -1, and a line there.
 * @property {Record<string, string>} files The data files by their paths in the project.
 * @property {Record<string, string>} withheld Why it lacks files and folders that its code names.
 * @property {Record<string, number[]>} [omitted] For each folder that it knows, the digests of the names that it lacks there.
 * @property {boolean} [readsLastMatch] Whether its code names a property such as `RegExp.$1`.
 * @property {string[]} dotenv The names of the variables in the project's `.env`.
 * @property {{ rules: string[], functions: string[], unwrapped?: string[], written?: string[], outside: string[], advice?: string }} own The names in its `own/` rules, the plain functions with a rule, the exact names that are not outside, those of them in written schemas, the functions outside, and what else could be there.
 * @property {boolean} [usesMemory] Whether it keeps its state itself, so that nothing is lent to it.
 * @property {boolean} [isNative] Whether it runs in Node instead of the sandbox.
 * @property {Array<{ path: string, real: string }>} [neighbours] The other packages of its workspace whose files a native program has.
 * @property {boolean} [hasParts] Whether the messages of its chat client consist of parts.
 */

/** The folder of the project, as the program sees it. */
export const ROOT = '/app';
export const HOME = '/home/agent';

/** @type {Program} */
export const program = {
  source: '',
  name: '',
  code: '',
  sources: [],
  lines: [],
  files: {},
  withheld: {},
  dotenv: [],
  own: { rules: [], functions: [], outside: [] },
};

export const isScript = () => program.name === '__main__';
export const isServer = () => program.name === '<mcp>';

/** @param {number} line A line of the code, from 1. Returns a text such as `agent.ts:12`. */
export function placeAt(line) {
  const source = program.sources[program.lines[line * 2 - 2]];
  return source && `${source}:${program.lines[line * 2 - 1]}`;
}

/** @type {Map<string, { get: () => unknown, set?: (value: unknown) => void }>} The variables that have been declared. Freezing it ends the list. */
export const variables = new Map();

/** @type {Record<'earlier' | 'used', Record<string, unknown[]>>} For `kept/ids.js`. Each place in the source can make several. */
export const ids = { earlier: {}, used: {} };

/** @type {(place: string, id: unknown) => unknown} During the start, it returns the id from the thread's first event. */
export function steadyId(place, id) {
  if (Object.isFrozen(variables) || !['number', 'string'].includes(typeof id)) return id;
  const used = (ids.used[place] ??= []);
  used.push(ids.earlier[place]?.[used.length] ?? id);
  return used.at(-1);
}

/** @type {Map<string, () => unknown>} The variables of async functions that have run once at the start, and again since. */
export const renewed = new Map();

/** @type {(name: string, get: () => unknown, set?: (value: unknown) => void, isAsync?: boolean) => void} A function may run several times. */
export function note(name, get, set, isAsync) {
  if (Object.isFrozen(variables)) {
    if (isAsync && variables.has(name) && !variables.has(`${name}#2`)) renewed.set(name, get);
    return;
  }
  const free = ['', '#2', '#3', '#4', '#5']
    .map((ending) => name + ending)
    .find((each) => !variables.has(each));
  if (free) variables.set(free, { get, set });
}

/** @type {WeakMap<object, string>} The first `await` of the user at which each exception arrived. */
export const arrivals = new WeakMap();

// The stack of a library's exception ends at the library's last `await`. To find the user's line, the
// build turns `await value` into `await (awaited[LINE] = value)`.
export const awaited = new Proxy(
  {},
  {
    set(_, line, value) {
      if (!(value instanceof Promise)) return true;
      value.then(undefined, (error) => {
        if (error instanceof Error && !arrivals.has(error))
          arrivals.set(error, placeAt(Number(line)));
      });
      return true;
    },
  },
);

/** @param {string} path Returns `import.meta` for this file. */
function meta(path) {
  const filename = `${ROOT}/${path}`;
  const main = (isScript() || isServer()) && path === program.source;
  return {
    filename,
    dirname: filename.replace(/\/[^/]*$/, ''),
    url: `file://${encodeURI(filename)}`,
    main,
  };
}

/** @type {(names: object, library: object) => void} Lets the names of an import find the parts of a placeholder. */
function linkNames(names, library) {
  if (isPlaceholder(library)) Object.setPrototypeOf(names, Object.getPrototypeOf(library));
}

/** Returns the user's modules as a function. */
export function compiled() {
  // oxlint-disable-next-line no-eval -- The engine has no other way to load code after the build.
  return (0, eval)(program.code);
}

/**
 * Runs the top level of the user's modules. `entry` of the result is what the manifest names, or the exports of a script.
 *
 * @param {object} [own] The module `own/index.js`, which a server does not have.
 */
export async function evaluate(own) {
  const link = {
    awaited,
    closures,
    linkNames,
    loaded,
    meta,
    note,
    own,
    placeholder,
    steadyId,
    entry: /** @type {any} */ (undefined),
  };
  if (program.readsLastMatch) rememberMatches();
  await compiled()(link, {});
  return link;
}
