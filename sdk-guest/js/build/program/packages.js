// Finds packages, and knows which of them cannot work in the sandbox.

import { existsSync, readFileSync } from 'node:fs';
import { isBuiltin } from 'node:module';
import { dirname, join, sep } from 'node:path';
import { NATIVE_LINE } from '../../program/own/advice.js';
import { SDK } from './toolchain.js';

const SOCKETS =
  'it opens sockets. Use an HTTP API with fetch, manes/memory, or the tools of an MCP server';
const SERVER =
  'it is for servers. Let `function` name the code behind your route, and the host serves it';
const PROCESSES =
  'it starts processes or threads. Move this work into an MCP server, and grant its tools';
const NATIVE =
  'it has native code. Use a package in plain JavaScript, or move this work into an MCP server';

const REASONS = Object.entries({
  [SOCKETS]:
    'node:net node:tls node:dgram node:dns node:http2 @grpc/grpc-js amqplib ioredis kafkajs mongodb mongoose mysql ' +
    'mysql2 nodemailer pg postgres redis',
  [SERVER]: '@hono/node-server express fastify koa',
  [PROCESSES]:
    'node:child_process node:cluster node:worker_threads execa playwright playwright-core puppeteer',
  [NATIVE]: 'better-sqlite3 node:sqlite onnxruntime-node sharp',
  'it opens sockets. Send requests with fetch': 'node:http node:https got undici',
});

const nativeLine = NATIVE_LINE.replace('NAME', process.env.MANES_AGENT ?? 'NAME');
export const FAILS_ON_USE = 'The program fails if it uses this import';

/** @type {(problem: string, worksNatively: boolean) => string} */
export const failsOnUse = (problem, worksNatively) =>
  `${problem}. ${FAILS_ON_USE}${worksNatively ? `. ${nativeLine}` : ''}`;

/** @type {Record<string, string>} The files in `program/packages` that take the place of packages. */
const REPLACED = {
  '@hono/node-server': 'hono-server.js',
  'node-fetch': 'node-fetch.cjs',
  'server-only': 'empty.js',
  'xxhash-wasm': 'xxhash.js',
};

/** @type {(file: string) => boolean} */
export const isLibrary = (file) =>
  isBuiltin(file) || file.startsWith(SDK + sep) || file.split(sep).includes('node_modules');

/** @type {(name: string) => string | undefined} */
export const knownReason = (name) =>
  REASONS.find(([, names]) => names.split(' ').includes(name))?.[0];

/** @type {(specifier: string) => string} */
export const packageOf = (specifier) =>
  specifier.split('/', specifier.startsWith('@') ? 2 : 1).join('/');

/** @type {(name: string, from: string) => string | undefined} */
export function folderOf(name, from) {
  const folder = join(from, 'node_modules', name);
  if (existsSync(join(folder, 'package.json'))) return folder;
  return dirname(from) === from ? undefined : folderOf(name, dirname(from));
}

/** @type {(name: string, from: string) => number} It is 0 if the package is not installed. */
export function majorVersionOf(name, from) {
  const folder = folderOf(name, from);
  return folder
    ? parseInt(JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8')).version)
    : 0;
}

/** @param {string} folder */
function isNative(folder) {
  const { browser, gypfile, napi } = JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8'));
  return Boolean(napi || (!browser && (gypfile || existsSync(join(folder, 'binding.gyp')))));
}

/** Marks the questions of this module to the bundler, which the plugins must leave alone. */
export const PLAIN = Symbol('plain');

/**
 * Returns the file for an import, or the problem. It has neither if the bundler knows better.
 *
 * @param {import('esbuild').PluginBuild} build
 * @param {{ path: string, kind: string, resolveDir: string }} wanted
 * @param {boolean} isServer
 * @returns {Promise<{ file?: string, problem?: string, isMissing?: boolean }>}
 */
export async function findModule(build, { path, kind, resolveDir }, isServer) {
  const name = packageOf(path);
  const folder = name === 'manes' ? SDK : folderOf(name, resolveDir);
  const reason = folder && (knownReason(name) ?? (isNative(folder) && NATIVE));
  if (isServer && reason === SERVER) return { file: join(SDK, 'program/server/listener.js') };
  if (Object.hasOwn(REPLACED, path)) return { file: join(SDK, 'program/packages', REPLACED[path]) };
  if (reason) return { problem: `${name} cannot work in the sandbox, because ${reason}` };

  const found = await build.resolve(path, {
    kind,
    resolveDir: name === 'manes' ? SDK : resolveDir,
    pluginData: PLAIN,
  });
  if (found.errors.length > 0) {
    return folder
      ? {}
      : { problem: `${name} is not installed; run: npm install ${name}`, isMissing: true };
  }
  if (found.namespace !== 'file') return {};
  // The entries of LangChain for browsers lack AsyncLocalStorage, which `interrupt` needs, and files.
  if (['@langchain/langgraph', 'langchain', 'deepagents'].includes(path)) {
    return { file: join(dirname(found.path), kind === 'require-call' ? 'index.cjs' : 'index.js') };
  }
  // Version 2 of the MCP SDK refuses the standard streams in its entry for workers.
  if (isServer && path === '@modelcontextprotocol/server/_shims')
    return { file: found.path.replace('shimsWorkerd', 'shimsNode') };
  return { file: found.path };
}
