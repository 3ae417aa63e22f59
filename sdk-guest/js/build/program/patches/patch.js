// What the patches of libraries share.

import { join } from 'node:path';
import { SDK } from '../toolchain.js';

/** @typedef {(code: string, path: string) => string} Adapter */

/** @type {(name: string) => string} Returns an expression for a module in `program/frameworks`. */
export const ours = (name) => `require(${JSON.stringify(join(SDK, 'program/frameworks', name))})`;

/** @type {(path: string, name: string, from: string) => string} Imports a module as the file would. */
export const importing = (path, name, from) =>
  path.endsWith('.cjs')
    ? `const ${name} = require('${from.replace(/\.js$/, '.cjs')}');`
    : `import * as ${name} from '${from}';`;

/** @type {(code: string, path: string, pattern: RegExp, replacement: string) => string} Throws if the library has changed. */
export function replaced(code, path, pattern, replacement) {
  if (pattern.test(code)) return code.replace(pattern, replacement);
  throw new Error(
    `Manes cannot adapt this version of ${path.replace(/.*node_modules\//, '')}; install the version that its manual lists as tested`,
  );
}
