// Reads the names and the parameters of functions.

import { namesOf } from '../../outside/parameters.js';
import { valueOf } from '../survey/names.js';
import { bare, isFunction, keyOf, textOf } from '../survey/syntax.js';

/** @typedef {import('../survey/syntax.js').Node} Node */
/** @typedef {import('../../outside/parameters.js').Parameter} Parameter */

/** @type {(node: Node) => string} */
export const placeOf = ({ module, loc }) => `${module.path}:${loc.start.line}`;

/** @type {(node: Node) => string | undefined} Returns the variable or the property that gets this value. */
export function holderOf(node) {
  const { parent } = node;
  if (bare(parent) !== parent) return holderOf(parent);
  if (parent.init === node) return parent.id?.name;
  if (parent.value === node) return keyOf(parent);
  return parent.right === node && parent.type === 'AssignmentExpression'
    ? (parent.left.name ?? keyOf(parent.left))
    : undefined;
}

/** @type {(node: Node) => string | undefined} */
export function functionName(node) {
  if (!isFunction(node) || !node.body || (node.kind ?? 'method') !== 'method') return undefined;
  return keyOf(node) ?? holderOf(node) ?? node.id?.name;
}

/** @type {(node: Node) => unknown} Returns the value of an expression that is written like JSON. */
export function literalOf(node) {
  const value = bare(node);
  if (/^(Numeric|Boolean|Null)Literal$/.test(value?.type)) return value.value ?? null;
  if (value?.operator === '-' && value.argument?.type === 'NumericLiteral')
    return -value.argument.value;
  const items = value?.elements?.map(literalOf);
  if (items) return items.includes(undefined) ? undefined : items;
  const pairs = value?.properties?.map((/** @type {Node} */ part) => [
    keyOf(part),
    literalOf(part.value),
  ]);
  if (pairs) return pairs.flat().includes(undefined) ? undefined : Object.fromEntries(pairs);
  return textOf(value);
}

/** @type {(node: Node) => unknown} */
function fallbackOf({ right }) {
  const value = right?.type === 'Identifier' ? valueOf(right) : right;
  const literal = literalOf(value);
  return value === right || (value.parent.parent?.kind === 'const' && typeof literal !== 'object')
    ? literal
    : undefined;
}

/** @type {(callable: Node) => Node[]} */
const declared = ({ params }) => params.filter((/** @type {Node} */ { name }) => name !== 'this');

/** @type {(callable: Node) => Parameter[]} The fields of a destructured object count as parameters. */
export function parametersOf(callable) {
  const nodes = declared(callable);
  const whole = nodes.map((node, index) => ({
    name: (node.left ?? node.argument ?? node).name ?? `argument${index + 1}`,
    fallback: fallbackOf(node),
    isRest: node.type === 'RestElement',
  }));
  const split = nodes.map((node, index) => {
    /** @type {Node[] | undefined} */
    const parts = (node.left ?? node).properties;
    const { fallback } = whole[index];
    if (!parts?.every((part) => part.argument ?? keyOf(part)) || (node.right && !fallback))
      return whole[index];
    const fields = parts
      .filter(keyOf)
      .map((part) => ({ name: String(keyOf(part)), fallback: fallbackOf(part.value) }));
    return { name: parts.at(-1)?.argument?.name, fields, fallback };
  });
  return new Set(namesOf(split)).size === namesOf(split).length ? split : whole;
}

/** @type {(callable: Node) => Array<[name: string, variable: string]>} Returns the arguments as its body sees them. */
export function bindingsOf(callable) {
  /** @type {(node: Node, key?: string) => Array<[string, string]>} */
  function bound(node, key) {
    if (!node) return [];
    if (node.name) return [[key ?? node.name, node.name]];
    const parts = node.properties ?? node.elements;
    return (
      parts?.flatMap((/** @type {Node} */ part) => bound(part, keyOf(part))) ??
      bound(node.left ?? node.argument ?? node.value, key)
    );
  }
  const pairs = declared(callable).flatMap((node) => bound(node));
  return new Map(pairs).size === pairs.length
    ? pairs
    : pairs.map(([, variable]) => [variable, variable]);
}
