// What takes the place of a package that cannot work in the sandbox.

import { readFileSync } from 'node:fs';
import { relative } from 'node:path';
import { isUnconditional, parsed, specifierOf, within } from '../survey/syntax.js';
import { RUNTIME } from './builtins.js';
import { packageAround } from './installed.js';

/**
 * Returns whether a module always loads a package. Otherwise it may try the package and do without it, so it must
 * get an exception, and no placeholder.
 *
 * @param {import('./toolchain.js').Toolchain} tools
 * @param {{ path: string, kind: string, importer: string }} request
 */
export function isNeeded(tools, { path, kind, importer }) {
  if (kind !== 'require-call') return kind === 'import-statement';
  const nodes = within(parsed(tools, importer, readFileSync(importer, 'utf8')));
  return nodes.some((node) => specifierOf(node) === path && isUnconditional(node));
}

/** @param {string} message Returns a module that throws when it is loaded. */
export const throwing = (message) => ({
  contents: `module.exports = {}; throw Object.assign(new Error(${JSON.stringify(message)}), { code: 'MODULE_NOT_FOUND' });`,
});

/** @param {string} message Returns a module that throws when one of its exports is used. */
export const placeholder = (message) => ({
  contents: `module.exports = require('./absent.js').placeholder(${JSON.stringify(message)});`,
  resolveDir: RUNTIME,
});

/**
 * Bundles libraries. A file of a package that the bundler refuses becomes a placeholder. Such files are
 * often meant for Node alone, or for another version of an optional package.
 *
 * @param {import('./toolchain.js').Toolchain} tools
 * @param {{ plugins: object[], [option: string]: unknown }} options
 */
export async function bundleAroundErrors({ esbuild, isServer }, options) {
  /** @type {Map<string, string>} */
  const refused = new Map();
  /** @type {(file: { path: string }) => object | undefined} */
  function load({ path }) {
    const message = refused.get(relative('', path));
    return message ? placeholder(message) : undefined;
  }
  const plugin = {
    name: 'manes',
    setup: (/** @type {any} */ build) => build.onLoad({ filter: /node_modules/ }, load),
  };
  for (;;) {
    try {
      return await esbuild.build({
        ...options,
        plugins: refused.size > 0 ? [plugin, ...options.plugins] : options.plugins,
      });
    } catch (/** @type {any} */ failure) {
      const before = refused.size;
      for (const { location, pluginName, text } of failure.errors ?? []) {
        if (isServer || pluginName || !location || !packageAround(location.file)) throw failure;
        refused.set(location.file, `${location.file} cannot work in the sandbox: ${text}`);
      }
      if (refused.size === before) throw failure;
    }
  }
}
