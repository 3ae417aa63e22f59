// The program's own tools: those that have an `own/` rule, and the modules in `outside`.

import { covers } from '../../outside/shapes.js';
import { loadedBy, readModules } from '../survey/modules.js';
import { adviceFor } from './advice.js';
import { modulesInside } from './border.js';
import { definitionsIn, dispatchedName } from './definitions.js';
import { bindingsOf, functionName, holderOf, placeOf } from './functions.js';
import { divide, moduleNamed } from './outside.js';
import { buildProcess } from './process.js';

/** @typedef {import('../program/toolchain.js').Toolchain} Toolchain */
/** @typedef {{ name: string, parameters: string[] | null }} Tool */

/**
 * @typedef {object} OwnTools
 * @property {{ tools: object[], process: object | null, functions?: string[], dispatched?: string[] }} forHost
 * @property {import('../../program/source.js').Program['own']} forGuest
 * @property {Map<string, string>} standIns The code in place of the outside modules, by their paths.
 * @property {string[]} modules The files of the outside code.
 */

/** @type {OwnTools} */
const NONE = {
  forHost: { tools: [], process: null },
  forGuest: { rules: [], functions: [], outside: [] },
  standIns: new Map(),
  modules: [],
};

/** @type {(tools: Toolchain, source: string) => Promise<OwnTools>} */
export async function ownToolsOf(tools, source) {
  if (tools.isServer) return NONE;
  const rules = JSON.parse(process.env.MANES_OWN_RULES || '[]');
  const names = JSON.parse(process.env.MANES_OUTSIDE || '[]');
  const found = examine(tools, source, rules, names);
  // Without either, the result is only advice, and the bundler reports the program's mistakes.
  return rules.length + names.length > 0 ? found : found.catch(() => NONE);
}

/** @type {(tools: Toolchain, source: string, rules: string[], names: string[]) => Promise<OwnTools>} */
async function examine(tools, source, rules, names) {
  const [main] = await readModules(tools, [source]);
  for (const { error } of loadedBy(main)) if (error) throw new Error(error);
  const named = [...new Set(names.map((name) => moduleNamed(main, name)))];
  const inside = modulesInside(main, named);
  const definitions = definitionsIn(loadedBy(main));
  const division = named.length > 0 ? divide(main, named, definitions) : undefined;
  const { process = null, modules = [] } = division
    ? await buildProcess(tools, main, division)
    : {};

  const moved = division?.tools ?? [];
  const staying = [...definitions].flatMap(([{ module }, tool]) =>
    inside.includes(module) && !moved.some(({ name }) => name === tool.name) ? tool : [],
  );
  const idle = rules.filter(
    (rule) => rule !== '*' && ![...moved, ...staying].some(({ name }) => covers(rule, name)),
  );
  const functions = inside
    .flatMap(({ nodes }) => nodes)
    .flatMap((node) => ruledFunction(node, idle));
  for (const [node, { name, key }] of definitions) {
    const alias = idle.find((rule) => [key, holderOf(node)].includes(rule) && rule !== name);
    if (alias && !functions.some((one) => one.name === alias))
      throw new Error(
        `the rule own/${alias} would cover nothing; the tool at ${placeOf(node)} is own/${name}`,
      );
  }
  // A dynamic process gets the calls of all unknown names, because it may have a toolkit.
  const judgesAnswers = !division?.plan.dynamic;
  const unwrapped = rules.filter(
    (rule) => !rule.includes('*') && !moved.some(({ name }) => name === rule),
  );
  const dispatched = inside.flatMap(({ nodes }) => nodes).flatMap((node) => dispatchedName(node, unwrapped) ?? []);
  const written = inside.flatMap(({ nodes }) => nodes).flatMap((node) => dispatchedName(node, []) ?? []);
  return {
    forHost: {
      tools: [...listed(moved, true), ...listed([...staying, ...functions], false)],
      process,
      functions: inside.flatMap(({ nodes }) => nodes).flatMap((node) => functionName(node) ?? []),
      dispatched: judgesAnswers ? [...new Set(dispatched)] : [],
    },
    forGuest: {
      rules,
      functions: functions.map(({ name }) => name),
      unwrapped: judgesAnswers ? unwrapped : [],
      written: unwrapped.filter((name) => written.includes(name)),
      outside: division?.plan.signatures.map(({ name }) => name) ?? [],
      advice: adviceFor(main, named),
    },
    standIns: division?.standIns ?? new Map(),
    modules,
  };
}

/** @type {(node: import('../survey/syntax.js').Node, rules: string[]) => Tool[]} */
function ruledFunction(node, rules) {
  const name = functionName(node);
  if (!name || !rules.some((rule) => covers(rule, name))) return [];
  if (node.generator)
    throw new Error(
      `${placeOf(node)}: ${name} is a generator, which cannot have a rule; give the rule to a function that it calls`,
    );
  return [{ name, parameters: bindingsOf(node).map(([key]) => key) }];
}

/** @type {(tools: Tool[], outside: boolean) => object[]} Tools of the same name share their rules. */
const listed = (tools, outside) =>
  [...new Set(tools.map(({ name }) => name))].map((name) => {
    const lists = tools.filter((tool) => tool.name === name).map(({ parameters }) => parameters);
    return { name, outside, parameters: lists.includes(null) ? null : [...new Set(lists.flat())] };
  });
