// Finds the MCP servers to which a program connects.

import { constantOf, fieldOf, originOf, valueOf } from './names.js';
import { isCall, keyOf } from './syntax.js';

/** @typedef {import('./syntax.js').Node} Node */
/** @typedef {{ command: string[] } | { url: string }} Server */

/** @type {(node: Node) => string | undefined} */
function addressOf(node) {
  const value = valueOf(node);
  const text = constantOf(value?.callee?.name === 'URL' ? value.arguments[0] : value);
  return text?.match(/^https?:\/\/.+/)?.[0];
}

/** @type {(node: Node) => Server | undefined} Returns the server of literal settings. */
function serverOf(node) {
  const isTransport = isCall(node) && originOf(node.callee).endsWith('ClientTransport');
  if (!isTransport && node.type !== 'ObjectExpression') return undefined;
  const url = addressOf(isTransport ? node.arguments[0] : fieldOf(node, 'url'));
  if (url) return keyOf(node.parent) === 'model' ? undefined : { url };
  const listed = fieldOf(node, 'args');
  const command =
    constantOf(fieldOf(node, 'fullCommand'))?.split(' ') ??
    [fieldOf(node, 'command'), ...(listed ? (valueOf(listed).elements ?? [undefined]) : [])].map(
      constantOf,
    );
  // The user has to fill in the arguments that the program computes.
  return command[0] ? { command: command.map((word) => word ?? '<value>') } : undefined;
}

/** @type {(node: Node, server: Server) => string} */
function nameOf(node, server) {
  const key = keyOf(node.parent);
  const place =
    'url' in server
      ? server.url.split('/')[2].replace(/^(mcp|www|api)\.|\.[a-z]+$|:\d+$/g, '')
      : server.command
          .slice(1)
          .find((word) => !word.startsWith('-'))
          ?.replace(/^.*\/|(?<=.)[@.].*/g, '');
  const name = (key !== 'transport' && key) || constantOf(fieldOf(node, 'name')) || place || '';
  return (
    name
      .toLowerCase()
      .match(/[a-z][a-z\d]*/g)
      ?.join('-') ?? 'server'
  );
}

/** @type {(modules: import('./modules.js').Module[]) => Record<string, Server>} */
export function serversOf(modules) {
  /** @type {Record<string, Server>} */
  const servers = {};
  for (const { nodes, text } of modules) {
    for (const node of /mcp|modelcontextprotocol/i.test(text) ? nodes : []) {
      const server = serverOf(node);
      if (!server) continue;
      const name = nameOf(node, server);
      servers[Object.hasOwn(servers, name) ? `${name}-${Object.keys(servers).length + 1}` : name] =
        server;
    }
  }
  return servers;
}
