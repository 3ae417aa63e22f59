// What an object of one of the project's own classes offers: its methods, and the graphs and agents that it holds.

import { needsValue } from './inputs.js';
import { kindOf, productOf } from './kinds.js';
import { valueOf } from './names.js';
import { isFunction, keyOf, within } from './syntax.js';

/** @typedef {import('./syntax.js').Node} Node */

/** @type {(member: Node) => boolean} */
const isPublic = (member) =>
  /^[^_]/.test(keyOf(member) ?? '') && !['private', 'protected'].includes(member.accessibility);

/** @type {(name: string, value: Node) => Array<[expression: string, value: Node]>} `value` is a class or its object. */
export function membersOf(name, value) {
  const kind = value.type === 'NewExpression' ? valueOf(value.callee) : value;
  if (!kind.type.startsWith('Class')) return [];
  /** @type {Node[]} */
  const members = kind.body.body;
  const constructor = members.find((member) => member.kind === 'constructor');
  const owner = kind === value ? creationOf(kind, members, constructor) : name;
  if (!owner) return [];
  const assigned = (constructor ? within(constructor) : [])
    .filter(
      ({ type, left }) => type === 'AssignmentExpression' && left.object?.type === 'ThisExpression',
    )
    .map(({ left, right }) => [keyOf(left), right]);
  const declared = members
    .filter((member) => !member.static)
    .map((member) => [keyOf(member), member.value]);
  const held = [...assigned, ...declared].filter(([key, made]) => key && kindOf(made));
  const methods = members
    .filter(
      (member) => isPublic(member) && !member.static && (member.kind ?? 'method') === 'method',
    )
    .map((member) => [keyOf(member), member.value ?? member])
    .filter(([, method]) => isFunction(method) && !(held.length > 0 && productOf(method)));
  return [...methods, ...held].map(([key, member]) => [`${owner}.${key}`, member]);
}

/** @type {(kind: Node, members: Node[], constructor: Node) => string | undefined} Returns an expression for a new object. */
function creationOf({ id, abstract, superClass }, members, constructor) {
  if (!id || abstract) return undefined;
  const factory = members.find(
    (member) => member.static && /^(create|getInstance)$/.test(keyOf(member) ?? ''),
  );
  if (factory?.params?.some(needsValue) === false) return `(await ${id.name}.${keyOf(factory)}())`;
  const isFree = constructor
    ? isPublic(constructor) && !constructor.params.some(needsValue)
    : !superClass;
  return isFree ? `new ${id.name}()` : undefined;
}
