// Gives `program/kept/variables.js` access to the program's variables, which JavaScript cannot list.

import { around, isFunction, parsed, specifierOf, within } from '../survey/syntax.js';

/** @typedef {import('../survey/syntax.js').Node} Node */

/** A chat for the terminal also has its state in the variables of a function. */
const READS_TERMINAL = /readline/;

/** @type {(node: Node) => boolean} Whether it runs once for each call of its function. */
const isOutsideLoops = (node) =>
  !around(node).some(({ type }) => /^(For|While|DoWhile)/.test(type));

/** @type {(node: Node) => boolean} Whether it makes a collection without items. */
const isEmpty = (node) =>
  (node?.elements ?? node?.properties ?? (/^(Map|Set)$/.test(node?.callee?.name) && node.arguments))
    ?.length === 0;

/** @type {(target: Node) => string[]} */
const namesOf = (target) =>
  target?.name
    ? [target.name]
    : [target?.properties, target?.elements, target?.left ?? target?.value ?? target?.argument]
        .flat()
        .filter(Boolean)
        .flatMap(namesOf);

/** @type {(node: Node, onlyEmpty: boolean) => Array<[name: string, isConstant: boolean]>} */
function declaredIn(node, onlyEmpty) {
  if (node?.declare) return [];
  if (node?.type === 'ClassDeclaration') return node.id && !onlyEmpty ? [[node.id.name, true]] : [];
  if (node?.type !== 'VariableDeclaration' || node.kind.endsWith('using')) return [];
  return node.declarations
    .filter((/** @type {Node} */ { init }) =>
      onlyEmpty ? isEmpty(init) : !isFunction(init) && !(init && specifierOf(init)),
    )
    .flatMap((/** @type {Node} */ { id }) => namesOf(id))
    .map((/** @type {string} */ name) => [name, node.kind === 'const']);
}

/**
 * Returns the source with a call of `__manes.note` after each declaration, on the same line.
 *
 * @param {import('./toolchain.js').Toolchain} tools
 * @param {string} path In the project.
 * @param {string} text
 */
export function withNotedVariables(tools, path, text) {
  let program;
  try {
    program = parsed(tools, path, text);
  } catch {
    // The bundler reports the mistake.
    return text;
  }
  const isChat = READS_TERMINAL.test(text);
  // In other files, only the collections that a closure may keep outlast their function.
  const blocks = within(program).filter(
    (node) =>
      node.type === 'BlockStatement' &&
      isOutsideLoops(node) &&
      (isChat || within(node).some(isFunction)),
  );
  /** @type {Node[]} */
  const statements = [program, ...blocks].flatMap(({ body }) => body);
  for (const statement of statements.sort((one, other) => other.end - one.end)) {
    const owner = around(statement).find(isFunction);
    const scope = owner ? `${(owner.id ?? owner.key ?? owner.parent.id)?.name ?? ''}().` : '';
    const declared = declaredIn(statement.declaration ?? statement, Boolean(owner) && !isChat);
    const notes = declared.map(([name, isConstant]) => {
      const setter = isConstant ? '' : `, (__manesValue) => ${name} = __manesValue`;
      return `;__manes.note(${JSON.stringify(`${path}:${scope}${name}`)}, () => ${name}${setter});`;
    });
    text = text.slice(0, statement.end) + notes.join('') + text.slice(statement.end);
  }
  return text;
}
