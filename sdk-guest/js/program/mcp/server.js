// Answers the MCP client of a program with the host's tools of one `[mcp]` section.

import { CallError } from '../../errors.js';
import { available, callAsync } from '../../tools.js';

const METHOD_NOT_FOUND = -32601;

/** @type {Record<string, (server: string, params: any) => unknown>} */
const METHODS = {
  initialize: (name, { protocolVersion }) => ({
    protocolVersion,
    capabilities: { tools: {} },
    serverInfo: { name, version: '0.1.0' },
  }),
  ping: () => ({}),
  'tools/list': (server) => ({
    tools: available()
      .filter(({ name }) => name.startsWith(`${server}/`))
      .map(({ name, description, parameters }) => ({
        name: name.slice(server.length + 1),
        description,
        inputSchema: { type: 'object', ...parameters },
      })),
  }),
  async 'tools/call'(server, { name, arguments: given }) {
    try {
      const { text, data } = await callAsync(`${server}/${name}`, given ?? {});
      const isObject = typeof data === 'object' && data !== null && !Array.isArray(data);
      return { content: [{ type: 'text', text }], ...(isObject && { structuredContent: data }) };
    } catch (error) {
      if (!(error instanceof CallError)) throw error;
      return {
        content: [{ type: 'text', text: `${error.code}: ${error.message}` }],
        isError: true,
      };
    }
  },
};

/** @type {(server: string, message: string) => Promise<string | undefined>} A notification gets no reply. */
export async function replyTo(server, message) {
  const { id, method, params } = JSON.parse(message);
  if (id === undefined || !method) return undefined;
  const outcome = Object.hasOwn(METHODS, method)
    ? { result: await METHODS[method](server, params) }
    : {
        error: {
          code: METHOD_NOT_FOUND,
          message: `Manes offers only the tools of a server, and no ${method}`,
        },
      };
  return JSON.stringify({ jsonrpc: '2.0', id, ...outcome });
}
