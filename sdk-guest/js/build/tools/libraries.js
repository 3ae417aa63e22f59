// The modules of frameworks that carry an exported tool across the border of the sandbox.

import { dirname, resolve } from 'node:path';
import { folderOf, packageOf } from '../program/packages.js';
import { loadedBy } from '../survey/modules.js';

/** @typedef {import('../survey/modules.js').Module} Module */

/** For each framework: the imports that show it, the module that makes a tool, and the one that makes JSON of a schema. */
const FRAMEWORKS = [
  { name: 'ai', sign: /^ai$|ai-sdk/, maker: 'ai', helper: 'ai' },
  {
    name: 'langchain',
    sign: /langchain/,
    maker: '@langchain/core/tools',
    helper: '@langchain/core/utils/function_calling',
  },
  { name: 'mastra', sign: /^@mastra\//, maker: '@mastra/core/tools' },
  { name: 'openai', sign: /^@openai\/agents/, maker: '@openai/agents' },
  { name: 'zod', sign: /^zod/, helper: 'zod-to-json-schema' },
];

/** @type {(module: Module, main: Module, role: 'maker' | 'helper') => Record<string, string>} Returns them by their frameworks. */
export function librariesFor(module, main, role) {
  const found = FRAMEWORKS.flatMap(({ name, sign, [role]: path }) => {
    // A tool of `ai` can be a plain object, so its own module need not import anything.
    const isUsed = loadedBy(name === 'ai' ? main : module).some(({ links }) =>
      [...links.keys()].some((one) => sign.test(one)),
    );
    return path && isUsed && folderOf(packageOf(path), resolve(dirname(module.path)))
      ? [[name, path]]
      : [];
  });
  return Object.fromEntries(found);
}
