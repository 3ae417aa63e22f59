// Finds what the modules in the sandbox import from those outside, and what of it cannot cross.

import { exportsOf, originOf, valueOf } from '../survey/names.js';
import {
  around,
  bare,
  dotted,
  isCall,
  isFunction,
  isMember,
  isReference,
  keyOf,
  specifierOf,
} from '../survey/syntax.js';
import { placeOf } from './functions.js';

/** @typedef {import('../survey/syntax.js').Node} Node */
/** @typedef {import('../survey/modules.js').Module} Module */
/** @typedef {{ module: Module, key: string, value: Node, isNamed: boolean }} Import Without `isNamed`, the program may never use it. */

const CHANGES = /^(push|pop|shift|unshift|splice|set|add|delete|clear)$/;

/** @type {(main: Module, outside: Module[]) => Module[]} */
export function modulesInside(main, outside) {
  const found = new Set([main]);
  for (const { links } of found)
    for (const { module } of links.values())
      if (module && !outside.includes(module)) found.add(module);
  return [...found];
}

/** @type {(node: Node) => Array<string | undefined>} Returns the names that an import takes, with `undefined` for all. */
function takenBy(node) {
  if (!node.specifiers)
    return (
      around(node)
        .find((outer) => bare(outer) === outer)
        .id?.properties?.map(keyOf) ?? [undefined]
    );
  const isUsed = (/** @type {Node} */ { local, exported }) =>
    exported ||
    node.module.nodes.some(
      (/** @type {Node} */ one) => one.name === local.name && isReference(one),
    );
  return node.specifiers
    .filter((/** @type {Node} */ one) => isUsed(one) || !/tsx?$/.test(node.module.path))
    .map((/** @type {Node} */ one) =>
      one.type === 'ImportDefaultSpecifier'
        ? 'default'
        : (one.exported ? one.local : one.imported)?.name,
    );
}

/** @type {(module: Module) => boolean} */
export const isCommonJs = ({ nodes }) => nodes[0]?.sourceType === 'script';

/** @type {(module: Module, importers: Module[]) => Import[]} */
export function importsOf(module, importers) {
  const taken = importers.flatMap(({ nodes, links }) =>
    nodes.filter((node) => links.get(specifierOf(node) ?? '')?.module === module).flatMap(takenBy),
  );
  const exported = exportsOf(module);
  const takesWhole = isCommonJs(module) && !exported.has('default') && taken.includes('default');
  const named = taken.flatMap((key) => (key && !(takesWhole && key === 'default') ? [key] : []));
  const keys = new Set([
    ...named,
    ...(takesWhole || taken.includes(undefined) ? exported.keys() : []),
  ]);
  return [...keys].map((key) => ({
    module,
    key,
    value: valueOf(exported.get(key)),
    isNamed: named.includes(key),
  }));
}

/** @type {(value: Node) => boolean} */
export const isErrorClass = (value) =>
  Boolean(value?.superClass) && dotted(value.superClass).endsWith('Error');

/** @type {(node: Node) => Node} */
const rootOf = (node) => (isMember(bare(node)) ? rootOf(bare(node).object) : bare(node));

/** @type {(modules: Module[]) => Array<{ node: Node, name: string, value: Node }>} Returns the places that change data of a top level. */
export function changesIn(modules) {
  return modules
    .flatMap(({ nodes }) => nodes)
    .flatMap((node) => {
      const isCalled = isCall(node) && CHANGES.test(keyOf(node.callee) ?? '');
      if (
        !isCalled &&
        !/^(Assignment|Update)Expression$/.test(node.type) &&
        node.operator !== 'delete'
      )
        return [];
      const root = rootOf(node.callee ?? node.left ?? node.argument);
      const value = valueOf(root);
      // A variable that begins empty usually gets a client on its first use, and each side can have its own.
      const isData =
        /^(Array|Object)Expression$|^(?!Null|RegExp).*Literal$/.test(value.type) ||
        /^(Map|Set)$/.test(value.callee?.name);
      return root.name && isData && !around(value).some(isFunction)
        ? [{ node, name: root.name, value }]
        : [];
    });
}

/** @type {(wanted: Import) => string | undefined} Says what it is, if the sources show that it cannot cross. */
export function obstacleOf({ value }) {
  if (value?.generator) return 'a generator';
  if (value?.type.startsWith('Class')) return isErrorClass(value) ? undefined : 'a class';
  if (value?.type !== 'NewExpression') return undefined;
  const [library] = originOf(value.callee).split(/:(?=[^:]*$)/);
  return value.module.links.get(library)?.problem ? `an object of ${library}` : undefined;
}

/** @type {(node: Node) => boolean} Both sides then run it alike. */
const runsOnImport = (node) =>
  around(node)
    .filter(isFunction)
    .every(
      (inner) =>
        inner.parent.callee === inner ||
        /^(forEach|map|reduce)$/.test(keyOf(inner.parent.callee) ?? ''),
    );

/** @type {(inside: Module[], outside: Module[], imports: Import[]) => void} Throws if each side would change its own copy of a variable. */
export function checkShared(inside, outside, imports) {
  for (const { node, name, value } of changesIn([...new Set([...inside, ...outside])])) {
    const isShared =
      (inside.includes(value.module) && outside.includes(value.module)) ||
      imports.some((one) => one.isNamed && one.value === value);
    if (!isShared || (node.module === value.module && runsOnImport(node))) continue;
    throw new Error(
      `${placeOf(node)} changes \`${name}\`, but the sandbox and the process outside would each have a copy of it; ` +
        'keep it in a module of one side, and pass its content as an argument or a result',
    );
  }
}
