// Tells a script from a module that only defines things.

import { existsSync, readFileSync } from 'node:fs';
import { productOf } from './kinds.js';
import { loadedBy } from './modules.js';
import { exportsOf, valueOf } from './names.js';
import { dotted, isCall, isFunction, within } from './syntax.js';

/** @typedef {import('./syntax.js').Node} Node */

const GUARD = /require\.main|import\.meta\.(main|url|filename)|process\.argv\[1\]/;
const READS_INPUT =
  /process\.(argv(?!\[1\])|stdin)|['"](node:)?readline|\bparseArgs\b|['"](cac\b|commander|meow|yargs)|readFileSync\(0/;
/** Packages whose questions an event can answer. */
const QUESTIONS =
  /^(node:)?readline|^(enquirer|inquirer|prompts|prompt-sync)$|^@(clack|inquirer)\//;
/** Packages that need a real terminal. */
const MENUS = /^(ink|blessed)$|^@opentui\/|-tui$/;
const PRINTS = /^(console\.log|process\.stdout\.write)$/;
const STARTS =
  /\.(invoke|stream|generate|question|parseAsync)$|^(run|generateText|streamText)$|^(program|cli|\?)\.parse$|^(rl|process\.stdin)\.on$|^(agent|app|chat|cli|\?)\.(run|start)$|^yargs$/;
const LISTENS = /\.listen$|^(Bun\.|Deno\.)?serve$|^server\.connect$/;

/** @type {(module: import('./modules.js').Module) => boolean} Whether it asks its user for lines. */
export const asksLines = ({ links, text }) =>
  [...links.keys()].some((path) => QUESTIONS.test(path)) ||
  (/stdin\.(on|once)\(\s*['"]data/.test(text) && !/stdin\.(on|once)\(\s*['"]end/.test(text));

/** @type {(statement: Node) => Node[]} Leaves out the functions that it defines. */
const ownNodesOf = (statement) =>
  within(statement, (node) => !isFunction(node) && !node.type.startsWith('Class'));

/** @type {(statement: Node) => boolean} */
function acts(statement) {
  const { module, declarations } = statement;
  // A file that exports nothing may also do its work as `const result = await main()`.
  const waits = declarations?.some(
    (/** @type {Node} */ { init }) => init?.type === 'AwaitExpression',
  );
  const isWork = waits && exportsOf(module).size === 0 && READS_INPUT.test(module.text);
  const defines = statement.type.endsWith('Declaration') && !isWork;
  return ownNodesOf(statement)
    .filter(isCall)
    .some(({ callee }) => {
      if (STARTS.test(dotted(callee))) return !statement.type.startsWith('Export');
      const called = valueOf(callee);
      const isOwn =
        isFunction(called) &&
        !productOf(called) &&
        (called.async || /^main$|^run/.test(callee.name) || exportsOf(module).size === 0);
      return !defines && (isOwn || PRINTS.test(dotted(callee)));
    });
}

/**
 * Returns the statements with which a module does its work, unless it is no script or starts a server.
 *
 * @param {import('./modules.js').Module} module
 */
export function scriptOf(module) {
  /** @type {Node[]} */
  const body = module.nodes[0]?.body ?? [];
  /** @type {(statement: Node) => boolean} */
  const isGuard = ({ test }) => {
    const condition = valueOf(test);
    return (
      Boolean(condition) && GUARD.test(condition.module.text.slice(condition.start, condition.end))
    );
  };
  const statements = body.filter((statement) => isGuard(statement) || acts(statement));
  const listens = module.nodes.some((node) => isCall(node) && LISTENS.test(dotted(node.callee)));
  if (statements.length === 0 || listens) return undefined;
  const readsInput = loadedBy(module).some((one) => READS_INPUT.test(one.text) || asksLines(one));
  const waits = statements
    .flatMap(ownNodesOf)
    .some((node) => node.await || node.type === 'AwaitExpression');
  const isChat = [...module.links.keys()].some((path) => /readline(\/|$)/.test(path)) && !waits;
  const hasMenus = loadedBy(module).some(({ links }) =>
    [...links.keys()].some((path) => MENUS.test(path)),
  );
  return { statements, readsInput, hasMenus, isChat, isGuarded: statements.every(isGuard) };
}

/** @param {string} path Returns whether `package.json` starts this file, or what is compiled from it. */
export function isScriptOfPackage(path) {
  if (!existsSync('package.json')) return false;
  const { bin, main, scripts } = JSON.parse(readFileSync('package.json', 'utf8'));
  /** @type {(file: string) => string} */
  const stem = (file) => file.replace(/^(\.\/)?((src|dist|build|lib)\/)*|\.\w+$/g, '');
  const { start, dev, chat, cli, agent } = scripts ?? {};
  const words = JSON.stringify([bin, main, start, dev, chat ?? cli ?? agent]).split(/[\s"'\\]/);
  // A command often only loads the compiled program.
  const loaded = Object.values(typeof bin === 'string' ? { bin } : (bin ?? {}))
    .filter((file) => /\bbin\//.test(file) && existsSync(file))
    .flatMap((file) => readFileSync(file, 'utf8').match(/\b(dist|build)\/[\w./-]+/g) ?? []);
  return [...words, ...loaded].some((word) => /[./]/.test(word) && stem(word) === stem(path));
}
