// Gives `program/kept/variables.js` access to the program's variables, which JavaScript cannot list.

import { around, isFunction, parsed, specifierOf, within } from '../survey/syntax.js';

/** @typedef {import('../survey/syntax.js').Node} Node */

/** A chat for the terminal also has its state in the variables of a function. */
const READS_TERMINAL = /readline/;

/** @type {(node: Node) => boolean} Whether it runs once for each call of its function. */
const isOutsideLoops = (node) =>
  !around(node).some(({ type }) => /^(For|While|DoWhile)/.test(type));

/** @type {(node: Node) => Array<[name: string, isConstant: boolean]>} */
function declaredIn(node) {
  if (node?.declare) return [];
  if (node?.type === 'ClassDeclaration') return node.id ? [[node.id.name, true]] : [];
  if (node?.type !== 'VariableDeclaration' || node.kind.endsWith('using')) return [];
  return node.declarations
    .filter(
      (/** @type {Node} */ { id, init }) =>
        id.name && !isFunction(init) && !(init && specifierOf(init)),
    )
    .map((/** @type {Node} */ { id }) => [id.name, node.kind === 'const']);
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
  const blocks = READS_TERMINAL.test(text)
    ? within(program).filter((node) => node.type === 'BlockStatement' && isOutsideLoops(node))
    : [];
  /** @type {Node[]} */
  const statements = [program, ...blocks].flatMap(({ body }) => body);
  for (const statement of statements.sort((one, other) => other.end - one.end)) {
    const owner = around(statement).find(isFunction);
    const scope = owner ? `${(owner.id ?? owner.key ?? owner.parent.id)?.name ?? ''}().` : '';
    const notes = declaredIn(statement.declaration ?? statement).map(([name, isConstant]) => {
      const setter = isConstant ? '' : `, (__manesValue) => ${name} = __manesValue`;
      return `;__manes.note(${JSON.stringify(`${path}:${scope}${name}`)}, () => ${name}${setter});`;
    });
    text = text.slice(0, statement.end) + notes.join('') + text.slice(statement.end);
  }
  return text;
}
