// The modules of Node in the sandbox.

import { existsSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { knownReason } from './packages.js';
import { SDK } from './toolchain.js';

/** @type {Record<string, string>} The modules that have no file of their own name in `program/node`. */
const ELSEWHERE = {
  events: 'events/events.js',
  https: './node/http.js',
  'path/posix': './node/path.js',
  'readline/promises': './node/readline.js',
  string_decoder: 'string_decoder/lib/string_decoder.js',
};

/** The folder from which the code of `builtinText` imports. */
export const RUNTIME = join(SDK, 'program');

/** @type {(name: string, isServer: boolean) => string | undefined} */
function implementationOf(name, isServer) {
  if (isServer && name === 'child_process') return undefined;
  const file = ELSEWHERE[name] ?? `./node/${name.replace('/', '-')}.js`;
  const choices = isServer ? [`./${join('server', file)}`, file] : [file];
  return choices.find((choice) => existsSync(join(RUNTIME, choice))) ?? ELSEWHERE[name];
}

/** @type {(name: string, isServer: boolean) => string} Returns the code of the module `node:NAME`. */
export function builtinText(name, isServer) {
  const file = implementationOf(name, isServer);
  // Libraries test what these have before they use it.
  const functions = ['events', 'process'].includes(name) ? [] : functionsOf(name);
  const own = file ? `require('${file}')` : '{}';
  return `module.exports = require('./absent.js').completed('${name}', ${own}, ${JSON.stringify(functions)}, ${JSON.stringify(adviceFor(name))});`;
}

/** @param {string} name */
function adviceFor(name) {
  const reason = knownReason(`node:${name}`);
  return reason ? `, because ${reason}` : '; use a package that also works in a browser';
}

/** @type {(specifier: string, isServer: boolean) => { file: string, problem?: string }} The problem arises on use. */
export function findBuiltin(specifier, isServer) {
  const name = specifier.replace(/^node:/, '');
  const file = `node:${name}`;
  const works = implementationOf(name, isServer) && !knownReason(file);
  return works
    ? { file }
    : { file, problem: `the sandbox does not have ${file}${adviceFor(name)}` };
}

/** @param {string} name */
function functionsOf(name) {
  const properties = Object.getOwnPropertyDescriptors(
    createRequire(import.meta.url)(`node:${name}`),
  );
  return Object.keys(properties).filter((key) => typeof properties[key].value === 'function');
}
