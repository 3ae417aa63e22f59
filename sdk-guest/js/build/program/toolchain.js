// The tools, and the settings that the libraries and the user's code share.

import { existsSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { acceptingBlankConfig } from '../tsconfig.js';

/** @typedef {ReturnType<typeof openToolchain>} Toolchain */

/**
 * A module that the user's code takes from the component.
 *
 * @typedef {object} Library
 * @property {string} key Identifies it in the component.
 * @property {string} name The name in the user's code.
 * @property {string} path Its file, or `node:NAME`.
 * @property {boolean} isRequired Whether the code loads it with `require`.
 */

export const SDK = resolve(fileURLToPath(import.meta.url), '../../..');

/**
 * @param {string} folder
 * @param {boolean} isServer Whether it builds an MCP server.
 */
export function openToolchain(folder, isServer = false) {
  const require = createRequire(join(folder, 'package.json'));
  return {
    folder,
    isServer,
    esbuild: acceptingBlankConfig(require('esbuild')),
    /** @type {(code: string, options: object) => any} */
    parse: (code, options) => require('@babel/parser').parse(code, options),
    /** @type {(options: object) => Promise<{ component: Buffer }>} */
    componentize: (options) => require('componentize-qjs').componentize(options),
  };
}

/**
 * Returns the files in a bundle. The bundler appends the attributes and the query of an import to its path, and links
 * to libraries are no files.
 *
 * @param {{ inputs: object }} metafile
 */
export const filesOf = (metafile) =>
  Object.keys(metafile.inputs)
    .map((input) => (existsSync(input) ? input : input.replace(/( with \{.*|[?#][^/]*)$/, '')))
    .filter(existsSync);

/** The first pass. Packages have their code for runtimes with `fetch` and without sockets under these conditions. */
export const BUNDLING = {
  bundle: true,
  write: false,
  metafile: true,
  format: 'esm',
  platform: 'browser',
  conditions: ['manes-program', 'manes', 'workerd', 'worker', 'module'],
  target: 'es2023',
  keepNames: true,
  legalComments: 'none',
  logLevel: 'silent',
};

/**
 * The second pass makes `await` use the promises of the SDK. esbuild refuses to do this in the first pass
 * if a module has `await` at its top level.
 */
export const LOWERING = {
  target: 'es2023',
  supported: {
    'async-await': false,
    'async-generator': false,
    'for-await': false,
    'dynamic-import': false,
  },
  logLevel: 'silent',
};
