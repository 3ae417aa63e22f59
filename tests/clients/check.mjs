// Talks to a host with the official clients of OpenAI, AG-UI and MCP. `front_door::clients` starts the host.
import assert from 'node:assert/strict';
import { HttpAgent } from '@ag-ui/client';
import { Client } from '@modelcontextprotocol/sdk/client/index.js';
import { StreamableHTTPClientTransport } from '@modelcontextprotocol/sdk/client/streamableHttp.js';
import OpenAI from 'openai';

const { BASE, TOKEN } = process.env;
const ANSWER = 'It is on its way. 📦';
const headers = { Authorization: `Bearer ${TOKEN}` };

const openai = new OpenAI({ baseURL: BASE, apiKey: TOKEN });
const request = (content) => ({ model: 'clerk', user: 'ada', messages: [{ role: 'user', content }] });
assert.deepEqual((await openai.models.list()).data.map(({ id }) => id), ['clerk']);
assert.equal((await openai.chat.completions.create(request('Where?'))).choices[0].message.content, ANSWER);
assert.equal(await openai.chat.completions.stream(request('Where?')).finalContent(), `Let me look.\n\n${ANSWER}`);
await assert.rejects(openai.chat.completions.create(request('fail')), { status: 422, message: /too long/ });

const agent = new HttpAgent({ url: `${BASE}/ag-ui/clerk`, headers, threadId: 't' });
const turn = ['Let me look.', 'shop/order', 'ok', ANSWER];
const seen = [];
for (const content of ['Where?', 'flaky 2']) {
  agent.addMessage({ id: content, role: 'user', content });
  const { result } = await agent.runAgent({ forwardedProps: { user: 'ada' } }, { onEvent: ({ event }) => { seen.push(event.type); } });
  assert.equal(result, ANSWER);
}
const shown = agent.messages.map((message) => message.content || message.toolCalls[0].function.name);
assert.deepEqual(shown, ['Where?', ...turn, 'flaky 2', ...turn]);
assert.ok(seen.includes('MESSAGES_SNAPSHOT'), 'the broken answer was shown and withdrawn');
agent.addMessage({ id: 'last', role: 'user', content: 'fail' });
let failure;
await agent.runAgent({}, { onRunErrorEvent: ({ event }) => { failure = event.message; } }).catch(() => {});
assert.match(failure, /too long/);

const mcp = new Client({ name: 'check', version: '1' });
await mcp.connect(new StreamableHTTPClientTransport(new URL(`${BASE}/mcp`), { requestInit: { headers } }));
assert.deepEqual((await mcp.listTools()).tools.map(({ name }) => name), ['clerk']);
assert.equal((await mcp.callTool({ name: 'clerk', arguments: { text: 'Where?' } })).content[0].text, ANSWER);
await mcp.close();
