import { McpServer } from '@modelcontextprotocol/sdk/server/mcp.js';
import { StdioServerTransport } from '@modelcontextprotocol/sdk/server/stdio.js';
import { z } from 'zod';
import { readFile } from 'node:fs/promises';
import { useFiles } from './files.js';

const server = new McpServer({ name: 'own', version: '1.0.0' });

function tool(name: string, call: (text: string, meta?: object) => unknown): void {
  server.registerTool(name, { inputSchema: { text: z.string() } }, async ({ text }, { _meta }) => ({
    content: [{ type: 'text', text: JSON.stringify(await call(text, _meta)) }],
  }));
}

tool('post', async (url) => {
  const headers = { authorization: `Bearer ${process.env.TOKEN}` };
  return (await fetch(url, { method: 'POST', headers, body: '{"model":"any"}' })).text();
});
tool('read', (path) => readFile(path, 'utf8'));
tool('files', useFiles);
tool('meta', (_, meta) => meta);
tool('hang', () => new Promise(() => {}));
tool('exit', () => process.exit(3));

const [mode] = process.argv.slice(2);
if (mode === 'throw') throw new RangeError('no such region');
if (mode !== 'deaf') await server.connect(new StdioServerTransport());
