// Connects frameworks with the host, by adding a few lines to the end of one of their modules.

import { readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { folderOf } from './packages.js';
import { SDK } from './toolchain.js';

/** @type {(name: string) => string} */
const adapter = (name) => JSON.stringify(join(SDK, 'frameworks', name));

/** @type {(path: string, lines: string) => { contents: string }} */
const extended = (path, lines) => ({ contents: `${readFileSync(path, 'utf8')}\n${lines}` });

/** @type {(path: string, name: string, from: string) => string} Imports `name` as `manesNAME`, as the file would. */
const importing = (path, name, from) =>
  path.endsWith('.cjs')
    ? `const manes${name} = require('${from.replace(/\.js$/, '.cjs')}').${name};`
    : `import { ${name} as manes${name} } from '${from}';`;

/** @type {import('esbuild').Plugin} */
export const adapters = {
  name: 'manes',
  setup(build) {
    build.onLoad({ filter: /\/@langchain\/langgraph\/dist\/pregel\/index\.c?js$/ }, ({ path }) =>
      extended(
        path,
        `${importing(path, 'Command', '../constants.js')}
        ${importing(path, 'MemorySaver', '@langchain/langgraph-checkpoint')}
        require(${adapter('graphs.js')}).adaptGraphs(Pregel, manesCommand, manesMemorySaver);`,
      ),
    );
    build.onLoad({ filter: /\/node_modules\/ai\/dist\/index\.m?js$/ }, ({ path }) => {
      const provider = folderOf('@ai-sdk/openai', dirname(path)) ? "require('@ai-sdk/openai').openai" : '';
      return extended(path, `require(${adapter('gateway.js')}).replaceGateway(${provider});`);
    });
  },
};
