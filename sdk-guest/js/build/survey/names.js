// Follows names to their values, also through the imports of the project.

import {
  bare,
  dotted,
  isCall,
  isFunction,
  isMember,
  isReference,
  keyOf,
  remembered,
  specifierOf,
  textOf,
  within,
} from './syntax.js';

/** @typedef {import('./syntax.js').Node} Node */
/** @typedef {import('./modules.js').Module} Module */

/** A longer chain of names is a cycle. */
const STEPS_MAX = 30;

/** @type {(statement: Node) => Array<[string, Node]>} Returns the names that it declares, with their values. */
export function declaredBy(statement) {
  const { type, id, declarations, specifiers } = statement.declaration ?? statement;
  if (type === 'ImportDeclaration')
    return specifiers.map((/** @type {Node} */ one) => [one.local.name, one]);
  if (!declarations) return id && !type.startsWith('TS') ? [[id.name, id.parent]] : [];
  return declarations.flatMap((/** @type {Node} */ { id: target, init }) =>
    target.properties
      ? target.properties.map((/** @type {Node} */ part) => [part.value?.name, part])
      : [[target.name, init]],
  );
}

/** @type {(module: Module, seen?: Module[]) => Map<string, Node>} */
export function exportsOf(module, seen = []) {
  if (seen.includes(module)) return new Map();
  /** @type {(statement: Node) => Array<[string, Node]>} */
  const exportedBy = (statement) => {
    const { type, declaration, specifiers, expression } = statement;
    if (type === 'ImportDeclaration') return [];
    const other = module.links.get(specifierOf(statement) ?? '')?.module;
    const theirs = other ? exportsOf(other, [...seen, module]) : new Map();
    if (type === 'ExportAllDeclaration') return [...theirs].filter(([name]) => name !== 'default');
    if (type === 'ExportDefaultDeclaration') return [['default', declaration]];
    if (type !== 'ExportNamedDeclaration') return assignedExports(expression);
    if (declaration) return declaredBy(statement);
    return specifiers.map((/** @type {Node} */ { exported, local }) => [
      exported.name,
      statement.source ? theirs.get(local?.name) : local,
    ]);
  };
  return new Map(module.nodes[0]?.body.flatMap(exportedBy));
}

/** @type {(expression: Node) => Array<[string, Node]>} Returns the exports of CommonJS. */
function assignedExports(expression) {
  if (expression?.type !== 'AssignmentExpression') return [];
  const { left, right } = expression;
  const [target, name] = dotted(left).match(/^(?:module\.)?exports(?:\.([\w$]+))?$/) ?? [];
  if (!target) return [];
  if (name || !right.properties) return [[name ?? 'default', right]];
  return right.properties.map((/** @type {Node} */ part) => [keyOf(part), part.value ?? part]);
}

/** @type {(node: Node) => { specifier?: string, name?: string }} Says what a name of an import stands for. */
function importOf(node) {
  if (/^Import\w*Specifier$/.test(node?.type)) {
    const name = node.type === 'ImportDefaultSpecifier' ? 'default' : node.imported?.name;
    return { specifier: node.parent.source.value, name };
  }
  const isPart = node?.parent?.type === 'ObjectPattern';
  return isPart
    ? { specifier: specifierOf(bare(node.parent.parent.init)), name: keyOf(node) }
    : { specifier: isCall(node) ? specifierOf(node) : undefined };
}

/** @type {(outer: Node) => Map<string, Node>} The names of a block or a function. A parameter has no value. */
const scopeOf = remembered((/** @type {Node} */ { params = [], body }) => {
  const scope = new Map(Array.isArray(body) ? body.flatMap(declaredBy).reverse() : []);
  for (const parameter of params)
    for (const { name } of within(parameter)) scope.set(name, undefined);
  return scope;
});

/** @type {(reference: Node) => Node} */
function declarationOf({ name, parent }) {
  for (let outer = parent; outer; outer = outer.parent)
    if ((outer.params || outer.body) && scopeOf(outer).has(name)) return scopeOf(outer).get(name);
  return undefined;
}

const allExportsOf = remembered((/** @type {Module} */ module) => exportsOf(module));

/** @type {(node: Node, steps?: number) => Node} Returns the expression that made a value, as far as it is known. */
export function valueOf(node, steps = STEPS_MAX) {
  const value = bare(node);
  if (!value || steps === 0) return value;
  const { specifier = '', name = '' } = importOf(value);
  const other = value.module?.links.get(specifier)?.module;
  let next = other && allExportsOf(other).get(name);
  if (value.type === 'Identifier') next = declarationOf(value);
  if (isMember(value)) next = fieldOf(valueOf(value.object, steps - 1), keyOf(value));
  return next ? valueOf(next, steps - 1) : value;
}

/** @type {(object: Node, name?: string) => Node} */
export function fieldOf(object, name) {
  const part = object?.properties?.find((/** @type {Node} */ one) => name && keyOf(one) === name);
  return part?.value ?? part;
}

/** @type {(node: Node) => string | undefined} Also sees the default in `process.env.MODEL ?? 'gpt-5'`. */
export function constantOf(node) {
  const value = valueOf(node);
  return textOf(value?.type === 'LogicalExpression' ? valueOf(value.right) : value);
}

/** @type {(node: Node, steps?: number) => string} Names a value of a package, as in `@openai/agents:Agent.create`. */
export function originOf(node, steps = STEPS_MAX) {
  const value = valueOf(node);
  const { specifier, name = '' } = importOf(value);
  if (specifier) return `${specifier}:${name}`;
  const outer = isMember(value) && steps > 0 && originOf(value.object, steps - 1);
  return outer ? `${outer}.${keyOf(value)}`.replace(':.', ':') : '';
}

/** @type {(callable: Node) => Node[]} */
export function returnedBy({ body }) {
  if (body.type !== 'BlockStatement') return [body];
  const statements = within(body, (node) => !isFunction(node) && !node.type.endsWith('Expression'));
  return statements
    .filter(({ type }) => type === 'ReturnStatement')
    .map(({ argument }) => argument);
}

/** @type {(value: Node) => Set<Node>} */
const directlyUsedBy = remembered(
  (value) =>
    new Set(
      within(value)
        .filter(isReference)
        .map((node) => valueOf(node))
        .filter(({ type }) => type !== 'Identifier'),
    ),
);

/** @type {(roots: Node[]) => Set<Node>} Returns them with all values that they use, directly or not. */
export function usedBy(roots) {
  const found = new Set(roots);
  for (const value of found) for (const used of directlyUsedBy(value)) found.add(used);
  return found;
}
