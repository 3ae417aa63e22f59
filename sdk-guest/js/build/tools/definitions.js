// Finds the tools that the sources of a program show.

import { constantOf, fieldOf, originOf, returnedBy, valueOf } from '../survey/names.js';
import { dotted, isCall, isFunction, keyOf, textOf, within } from '../survey/syntax.js';
import { holderOf } from './functions.js';

/** @typedef {import('../survey/syntax.js').Node} Node */
/** @typedef {{ name?: string, parameters: string[] | null, takesContext: boolean }} Definition */

const MAKER = /(^|[.:])(tool|createTool|dynamicTool|beta(Zod)?Tool|Dynamic(Structured)?Tool)$/;

/** @type {(node: Node) => Definition | undefined} */
export function definitionOf(node) {
  const maker = isCall(node) ? originOf(node.callee) || dotted(node.callee) : '';
  const isClass = /^(@langchain|langchain).*Tool$/.test(
    node?.superClass ? originOf(node.superClass) : '',
  );
  const isLiteral =
    node?.type === 'ObjectExpression' &&
    !isCall(node.parent) &&
    fieldOf(node, 'execute') &&
    fieldOf(node, 'description');
  if (!MAKER.test(maker) && !isClass && !isLiteral) return undefined;
  const options = isClass
    ? { properties: node.body.body }
    : valueOf(node.arguments?.at(-1) ?? node);
  /** @type {(...keys: string[]) => Node} */
  const option = (...keys) => valueOf(keys.map((key) => fieldOf(options, key)).find(Boolean));
  const body =
    node.arguments?.length === 2
      ? valueOf(node.arguments[0])
      : option('execute', 'func', 'run', '_call');
  if (!body) return undefined;
  // Only the run knows a computed name.
  const name = option('name', 'id') ? (constantOf(option('name', 'id')) ?? '') : undefined;
  return {
    name: maker.startsWith('@openai/') ? name?.replace(/[^a-zA-Z\d]/g, '_') : name,
    parameters: fieldsOf(option('schema', 'inputSchema', 'parameters')),
    takesContext: !isFunction(body) || takesContext(body),
  };
}

/** @type {(body: Node) => boolean} Before version 1, Mastra passes the arguments as `context`, within the real context. */
const takesContext = (body) =>
  body.params.length > 1 ||
  body.params[0]?.type === 'RestElement' ||
  within(body).some(({ name }) => name === 'context');

/** @type {(schema: Node) => string[] | null} */
function fieldsOf(schema) {
  const shape =
    isCall(schema) && keyOf(schema.callee) === 'object'
      ? schema.arguments[0]
      : fieldOf(schema, 'properties');
  const keys = valueOf(shape)?.properties?.map(keyOf);
  return keys?.every(Boolean) ? keys : null;
}

/** @type {(node: Node) => Node} Also sees through a function that makes a tool. */
function madeBy(node) {
  const value = valueOf(node);
  const factory = isCall(value) && valueOf(value.callee);
  return isFunction(factory) && factory.body ? valueOf(returnedBy(factory)[0]) : value;
}

/** @type {(modules: import('../survey/modules.js').Module[]) => Map<Node, Definition & { name: string, key?: string }>} */
export function definitionsIn(modules) {
  const nodes = modules.flatMap((module) => module.nodes);
  const properties = nodes.filter(
    ({ type, parent }) => type === 'ObjectProperty' && /tool/i.test(holderOf(parent) ?? ''),
  );
  const keys = new Map(
    properties.reverse().map((property) => [madeBy(property.value), keyOf(property)]),
  );
  return new Map(
    nodes.flatMap((node) => {
      const definition = definitionOf(node);
      const name = definition && (definition.name ?? keys.get(node) ?? holderOf(node));
      return name ? [[node, { ...definition, name, key: keys.get(node) }]] : [];
    }),
  );
}

/** @type {(node: Node, rules: string[]) => string | undefined} Returns the name in the schema of a tool, or a text that a rule names. */
export function dispatchedName(node, rules) {
  if (node.type !== 'ObjectExpression') return rules.find((rule) => rule === textOf(node));
  const isSchema = ['input_schema', 'inputSchema', 'parameters'].some((key) => fieldOf(node, key));
  const name = isSchema && !definitionOf(node.parent) && fieldOf(node, 'name');
  return name ? constantOf(name) : undefined;
}
