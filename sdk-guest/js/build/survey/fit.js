// Says why a program fits the native mode better than the sandbox.

import { isBuiltin } from 'node:module';
import { dirname, resolve } from 'node:path';
import { folderOf, knownReason, majorVersionOf, packageOf } from '../program/packages.js';
import { appServedBy } from './routes.js';
import { dotted, isCall, isReference } from './syntax.js';

/** @typedef {import('./syntax.js').Node} Node */
/** @typedef {import('./modules.js').Module} Module */

export const SOCKETS = 'opens sockets';
const UNKNOWN = 'is not known to work in the sandbox';
export const LACKING = ['Intl', 'WebAssembly'];

/** The packages that work in the sandbox. */
const HELD = new Set(
  (
    '@anthropic-ai/sdk @google/genai @hono/node-server @langchain/anthropic @langchain/core @langchain/langgraph ' +
    '@langchain/mcp-adapters @langchain/openai @mastra/core @mastra/libsql @mastra/mcp @mastra/memory ' +
    '@modelcontextprotocol/sdk @openai/agents ai axios deepagents dotenv hono langchain manes nanoid node-fetch ' +
    'openai server-only uuid zod'
  ).split(' '),
);
/** The parts of these packages that load others. */
const REACHING_FURTHER = /\/(document_loaders|realtime|sandbox|sql_db|webbrowser|workspace)\b/;
/** The sandbox imitates only a part of these modules and functions. */
const PARTIAL = /^(node:)?(module|vm|zlib)$/;
const NEEDS_NODE =
  /\.(toLocale(Date|Time)?String|create(Cipheriv|Decipheriv|Sign|Verify))$|^WebSocket$/;

/** @type {(path: string, link: import('./modules.js').Link) => [name: string, why: string] | undefined} */
function misfitOf(path, { node, module, problem, isMissing }) {
  if (module || /^([./#]|[@~]\/)/.test(path)) return undefined;
  const name = isBuiltin(path) ? path.replace(/^(node:)?/, 'node:') : packageOf(path);
  const from = resolve(dirname(node.module.path));
  if (name === '@mastra/core' && folderOf(name, from) && majorVersionOf(name, from) < 1)
    return [`${name} before version 1`, UNKNOWN];
  if (HELD.has(name) || name.startsWith('@ai-sdk/'))
    return REACHING_FURTHER.test(path) ? [path, UNKNOWN] : undefined;
  if (/^(node:https?|got|undici)$/.test(name)) return [name, "needs Node's own HTTP"];
  const known = knownReason(name) ?? (isMissing ? undefined : problem);
  const why = known?.match(
    /opens sockets|starts processes or threads|has native code|is for servers/,
  )?.[0];
  if (why) return [name, why];
  if (!isBuiltin(path)) return [name, UNKNOWN];
  return problem || PARTIAL.test(path) ? [name, 'needs Node itself'] : undefined;
}

/** @type {(modules: Module[], entry: string) => string[]} Returns a reason for each package or call, the certain ones first. */
export function misfitsOf(modules, entry) {
  /** @type {Map<string, string>} */
  const found = new Map();
  /** @type {(node: Node, name: string, why: string) => unknown} */
  const note = ({ module, loc }, name, why) =>
    found.has(name) || found.set(name, `${module.path}:${loc.start.line}: ${name} ${why}`);
  for (const { links } of modules) {
    for (const [path, link] of links) {
      const misfit = misfitOf(path, link);
      if (misfit) note(link.node, ...misfit);
    }
  }
  const served = entry === '__main__' && appServedBy(modules[0]);
  if (served) note(served, 'the script', 'starts a server');
  for (const node of modules.flatMap(({ nodes }) =>
    nodes.filter((one) => one.callee || LACKING.includes(one.name)),
  )) {
    const called = isCall(node) && dotted(node.callee).match(NEEDS_NODE);
    if (called) note(node, called[1] ?? called[0], 'needs Node itself');
    if (LACKING.includes(node.name) && isReference(node))
      note(node, node.name, 'needs Node itself');
  }
  return [...found.values()].sort(
    (one, other) => Number(one.endsWith(UNKNOWN)) - Number(other.endsWith(UNKNOWN)),
  );
}
