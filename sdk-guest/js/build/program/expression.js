// A `function` that is an expression, such as `new Agent().graph`. It is evaluated in the scope of the source.

import { readFileSync } from 'node:fs';
import { relative } from 'node:path';
import { isFunction, isReference, parsed, within } from '../survey/syntax.js';

/** @typedef {import('./toolchain.js').Toolchain} Toolchain */

const OF_A_MODULE = ['__dirname', '__filename', 'exports', 'import', 'module', 'require'];

/**
 * Returns the code for the end of the source. It hands over a function whose result is either `[entry]`, or
 * `[owner, key]` for a member, so that a method keeps its object.
 *
 * @param {Toolchain} tools
 * @param {string} main
 * @param {string} expression
 * @param {string[]} exports Those of the source.
 */
export async function endingFor(tools, main, expression, exports) {
  const text = `(${expression}\n)`;
  const root = await treeOf(tools, main, text);
  const parts = root.type === 'MemberExpression' ? [root.object, root.property] : [root];
  const values = parts.map((part) =>
    part === root.property && !root.computed
      ? JSON.stringify(part.name)
      : `(${text.slice(part.start, part.end)})`,
  );
  let ending = `\n;__manes.entry = async () => [${values.join(', ')}];`;

  // TypeScript drops the imports that nothing uses, so the ending has to be there.
  const { code } = await tools.esbuild.transform(readFileSync(main, 'utf8') + ending, {
    loader: 'default',
    sourcefile: main,
  });
  // A function of the expression may declare names of its own.
  const outer = namesOf(within(root, (node) => !isFunction(node)));
  for (const name of namesOf(within(root))) {
    if (await tools.esbuild.transform(`${code}export { ${name} as __manes };`).catch(() => false))
      continue;
    if (exports.includes(name)) ending += `import { ${name} } from ${JSON.stringify(main)};`;
    else if (outer.has(name) && !(name in globalThis) && !OF_A_MODULE.includes(name))
      throw new Error(
        `\`function\` uses \`${name}\`, but ${relative('', main)} has no such name at its top level`,
      );
  }
  return ending;
}

/** @type {(nodes: import('../survey/syntax.js').Node[]) => Set<string>} */
const namesOf = (nodes) => new Set(nodes.filter(isReference).map(({ name }) => name));

/** @type {(tools: Toolchain, main: string, text: string) => Promise<import('../survey/syntax.js').Node>} */
async function treeOf(tools, main, text) {
  try {
    // Only one whole expression also fits between other brackets.
    await tools.esbuild.transform(`[${text.slice(1, -1)}]`, {
      loader: 'default',
      sourcefile: main,
    });
    return parsed(tools, main, text).body[0].expression;
  } catch (/** @type {any} */ cause) {
    throw new Error(
      `\`function\` is neither a name nor an expression such as "new Agent().graph": ${cause.errors?.[0].text ?? cause.message}`,
      { cause },
    );
  }
}
