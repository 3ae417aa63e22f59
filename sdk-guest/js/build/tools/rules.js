// Adds the calls of `program/own` to a module of a program that has `own/` rules. All lines keep their numbers.

import { bare, isMember, keyOf, parsed, within } from '../survey/syntax.js';
import { definitionOf } from './definitions.js';
import { bindingsOf, functionName, holderOf } from './functions.js';

/** @typedef {import('../survey/syntax.js').Node} Node */
/** @typedef {{ node: Node, before: string, after: string }} Wrapping */

const quote = JSON.stringify;

/**
 * @param {import('../program/toolchain.js').Toolchain} tools
 * @param {string} path
 * @param {string} text
 * @param {string[]} functions The plain functions that have a rule.
 */
export function withRules(tools, path, text, functions) {
  // An outer node comes before the inner ones, and sorting keeps that order.
  const wrappings = within(parsed(tools, path, text))
    .slice(1)
    .flatMap((node) => [...noticing(node), ...guarding(node, functions)]);
  const insertions = [
    ...wrappings.map(({ node, after }) => ({ at: node.end, code: after })).reverse(),
    ...wrappings.map(({ node, before }) => ({ at: node.start, code: before })),
  ].sort((one, other) => one.at - other.at);
  const pieces = insertions.map(
    ({ at, code }, index) => text.slice(insertions[index - 1]?.at, at) + code,
  );
  return pieces.join('') + text.slice(insertions.at(-1)?.at);
}

/** @type {(node: Node) => Wrapping[]} */
function noticing(node) {
  const notice = noticeFor(node);
  const key = node.parent.shorthand ? `${node.name}:` : '';
  return notice ? [{ node, before: `${key} __manes.own.${notice}((`, after: '))' }] : [];
}

/** @type {(node: Node) => string | undefined} Only the run shows whether such a value is a tool. */
function noticeFor(node) {
  const { parent, type } = node;
  if (
    parent.type === 'Decorator' ||
    parent.parent?.type === 'ObjectPattern' ||
    /^(TS|Class)/.test(type)
  )
    return undefined;
  const holder = holderOf(node) ?? '';
  if (holder === 'tools' && parent.type === 'ObjectProperty') return 'noticeOption';
  if (/tool(s|set)$/i.test(holder) && !node.params) return 'noticeTools';
  const { callee, type: innerType } = bare(node);
  if (innerType === 'CallExpression' && /tool/i.test(callee.name ?? keyOf(callee) ?? ''))
    return 'noticeTools';
  const isPassed = parent.type === 'SpreadElement' || parent.arguments?.includes(node);
  if (isPassed && isMember(node) && keyOf(node) === 'tools') return 'noticeTools';
  const isItem =
    parent.type === 'ArrayExpression' && /^(Identifier|(Call|Await)Expression)$/.test(type);
  return type === 'NewExpression' || isItem || definitionOf(node) ? 'noticeTool' : undefined;
}

/** @type {(node: Node, functions: string[]) => Wrapping[]} The signature stays, so the rules see its defaults. */
function guarding(node, functions) {
  const name = functionName(node);
  if (!name || !functions.includes(name)) return [];
  const fields = `{ ${bindingsOf(node)
    .map(([key, variable]) => `${quote(key)}: ${variable}`)
    .join(', ')} }`;
  const call = `__manes.own.guarded(${quote(name)}, ${fields}, ${node.async ? 'async ' : ''}(${fields}) =>`;
  if (node.body.type !== 'BlockStatement')
    return [{ node: node.body, before: `${call} (`, after: '))' }];
  return [{ node: node.body, before: `{ return ${call} `, after: '); }' }];
}
