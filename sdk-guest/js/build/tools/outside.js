// Divides a program at the modules that `outside` names.

import { existsSync, realpathSync } from 'node:fs';
import { parse, relative, resolve } from 'node:path';
import { namesOf } from '../../outside/parameters.js';
import { loadedBy } from '../survey/modules.js';
import { valueOf } from '../survey/names.js';
import { isFunction, keyOf } from '../survey/syntax.js';
import { adviceFor } from './advice.js';
import {
  changesIn,
  checkShared,
  importsOf,
  isCommonJs,
  isErrorClass,
  modulesInside,
  obstacleOf,
} from './border.js';
import { literalOf, parametersOf } from './functions.js';
import { librariesFor } from './libraries.js';

/** @typedef {import('../survey/syntax.js').Node} Node */
/** @typedef {import('../survey/modules.js').Module} Module */
/** @typedef {import('./border.js').Import & { name: string, code: string, kind?: 'function' | 'variable' }} Export Without a kind, it needs no process. */

const quote = JSON.stringify;

/** @type {(main: Module, name: string) => Module} */
export function moduleNamed(main, name) {
  const refusal = (/** @type {string} */ reason) =>
    new Error(`\`outside\` names ${name}, ${reason}`);
  if (name.includes(':'))
    throw refusal(
      'but in JavaScript only whole modules can be outside; move this code into a file of its own, and name that',
    );
  const path = resolve(process.env.MANES_PROJECT ?? '', name);
  if (!existsSync(path))
    throw refusal("which does not exist; write the file's path from the manifest's folder");
  const module = loadedBy(main).find((one) => one.path === relative('', realpathSync(path)));
  if (!module) throw refusal(`which is none of the project's modules that ${main.path} imports`);
  if (module.error) throw new Error(module.error);
  if (module === main)
    throw refusal(
      'but the agent itself stays in the sandbox; move the functions that need Node into another file, and name that',
    );
  if (loadedBy(module).includes(main))
    throw refusal(
      `which imports the agent's own ${main.path}; move what both need into a third file`,
    );
  return module;
}

/** @type {(name: string, node: Node) => import('../../program/own/imports.js').Signature} */
const signatureOf = (name, node) => ({
  name,
  parameters: parametersOf(node),
  isAsync: node.async || node.returnType?.typeAnnotation.typeName?.name === 'Promise',
});

/** @type {(wanted: import('./border.js').Import, changed: Node[], advise: () => string | undefined) => Export} */
function exportOf(wanted, changed, advise) {
  const { module, key, value, isNamed } = wanted;
  const name =
    key === 'default' ? ((value?.id ?? value?.parent.id)?.name ?? parse(module.path).name) : key;
  /** @type {(code: string, kind?: Export['kind']) => Export} */
  const made = (code, kind) => ({ ...wanted, name, code: `__manes.${code}`, kind });
  const obstacle = obstacleOf(wanted);
  if (obstacle) {
    const problem = `\`${name}\` of ${module.path} is ${obstacle}, and the sandbox can import only functions, tools and data from outside`;
    if (isNamed)
      throw new Error(`${problem}; the code that uses it has to be outside too. ${advise()}`);
    return made(`placeholder(${quote(problem)})`);
  }
  if (isErrorClass(value)) return made(`own.errorClass(${quote(value.id?.name ?? name)})`);
  if (isFunction(value))
    return made(`own.outsideFunction(${quote(signatureOf(name, value))})`, 'function');
  // Other code may fill an object, or a variable that begins with null.
  const literal = changed.includes(value) ? undefined : literalOf(value);
  if (literal !== undefined && typeof literal !== 'object')
    return { ...wanted, name, code: quote(literal) };
  return made(`own.outsideValue(${quote(name)}, makers, ${isNamed})`, 'variable');
}

/** @type {(module: Module, main: Module, exports: Export[]) => string} Returns the code that the sandbox has in its place. */
function standInFor(module, main, exports) {
  const mayHaveTools = exports.some(
    ({ kind, value }) => kind === 'variable' && literalOf(value) === undefined,
  );
  const makers = Object.entries(mayHaveTools ? librariesFor(module, main, 'maker') : {});
  const isOld = isCommonJs(module);
  return [
    ...makers.map(([name, path]) =>
      isOld
        ? `const ${name} = require(${quote(path)});`
        : `import * as ${name} from ${quote(path)};`,
    ),
    `const makers = { ${makers.map(([name]) => name)} };`,
    ...exports.map(({ key, code }, index) =>
      isOld
        ? `module.exports${key === 'default' ? '' : `[${quote(key)}]`} = ${code};`
        : `const value${index} = ${code}; export { value${index} as ${key} };`,
    ),
  ].join(' ');
}

/** @type {(one: Export, definitions: Map<Node, unknown>) => Array<[string, Node]>} Returns its items if it is a collection, or else itself. */
function partsOf({ name, value }, definitions) {
  const parts = definitions.has(value) ? undefined : (value?.elements ?? value?.properties);
  return (
    parts?.map((/** @type {Node} */ part) => [
      keyOf(part),
      valueOf(part?.type === 'ObjectProperty' ? part.value : part),
    ]) ?? [[name, value]]
  );
}

/**
 * @param {Module} main
 * @param {Module[]} named
 * @param {ReturnType<typeof import('./definitions.js').definitionsIn>} definitions
 */
export function divide(main, named, definitions) {
  const inside = modulesInside(main, named);
  const outside = named.flatMap(loadedBy);
  const imports = named.flatMap((module) => importsOf(module, inside));
  checkShared(inside, outside, imports);
  const changed = changesIn(outside).map(({ value }) => value);
  const all = imports.map((wanted) => exportOf(wanted, changed, () => adviceFor(main, named)));
  const exports = all.filter(({ kind }) => kind);
  for (const { name, value, module } of exports) {
    const other = exports.find((one) => one.name === name && one.value !== value);
    if (other)
      throw new Error(
        `${module.path} and ${other.module.path} both export \`${name}\`, so a rule could not tell them apart; rename one`,
      );
  }

  const parts = exports.flatMap((one) => partsOf(one, definitions));
  const signatures = parts.flatMap(([key, node]) =>
    key && isFunction(node) ? signatureOf(key, node) : [],
  );
  const tools = parts.flatMap(([, node]) => definitions.get(node) ?? []);
  /** @type {import('../../outside/run.js').Plan} */
  const plan = {
    signatures,
    variables: exports.filter(({ kind }) => kind === 'variable').map(({ name }) => name),
    keys: Object.fromEntries(parts.map(([key, node]) => [key, definitions.get(node)?.name ?? key])),
    withoutContext: tools.filter(({ takesContext }) => !takesContext).map(({ name }) => name),
    dynamic: parts.some(
      ([, node]) => !isFunction(node) && !definitions.has(node) && literalOf(node) === undefined,
    ),
  };
  return {
    plan,
    exports,
    tools: [
      ...tools,
      ...signatures.map(({ name, parameters }) => ({ name, parameters: namesOf(parameters) })),
    ],
    standIns: new Map(
      named.map((module) => [
        module.path,
        standInFor(
          module,
          main,
          all.filter((one) => one.module === module),
        ),
      ]),
    ),
  };
}
