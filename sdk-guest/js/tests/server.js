// The client that makes a toolbox of an MCP server, with a server whose answers the test writes.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { packageAround } from '../build/program/installed.js';
import { Client } from '../program/server/client.js';
import { outputOf } from '../program/server/result.js';

/** `answer` returns the fields of the answer to a request, and can first write other lines. */
function connected(answer) {
  const sent = [];
  const logged = [];
  let write;
  const server = {
    start: (receive) => (write = receive),
    send: (line) => sent.push(JSON.parse(line)),
    runUntil(isAnswered) {
      const { id, method, params } = sent.at(-1);
      const fields = method === 'initialize' ? { result: {} } : answer(params, write);
      assert.ok(!isAnswered());
      write(JSON.stringify({ jsonrpc: '2.0', id, ...fields }));
    },
  };
  return { client: new Client(server, (line) => logged.push(line)), sent, logged };
}

const texts = (...parts) => parts.map((text) => ({ type: 'text', text }));

test('the list has the tools of all pages', () => {
  const { client, sent } = connected(({ cursor }) => ({
    result: cursor
      ? { tools: [{ name: 'b', description: 'B', inputSchema: {} }] }
      : { tools: [{ name: 'a' }], nextCursor: '2' },
  }));
  assert.deepEqual(client.listTools(), [
    { name: 'a', description: '', parameters: '{"type":"object"}' },
    { name: 'b', description: 'B', parameters: '{}' },
  ]);
  assert.deepEqual(
    sent.map(({ method }) => method),
    ['initialize', 'notifications/initialized', 'tools/list', 'tools/list'],
  );
});

test('a broken list is refused', () => {
  for (const [result, message] of [
    [{ tools: [], nextCursor: 'same' }, /repeats a page/],
    [{ tools: [null] }, /without a name/],
    [{}, /no list/],
    [null, /without a result/],
  ])
    assert.throws(() => connected(() => ({ result })).client.listTools(), message);
});

test('a call has its key, and other output does not count as its answer', () => {
  const { client, sent, logged } = connected((_, write) => {
    write('ready');
    write('{"jsonrpc":"2.0","id":1,"result":{}}');
    write('{"jsonrpc":"2.0","id":0,"method":"ping"}');
    write('{"jsonrpc":"2.0","id":2,"method":"roots/list"}');
    return { result: { content: texts('paid') } };
  });
  assert.deepEqual(client.callTool('pay', '{"sum":1}', 'k'), { text: 'paid', data: null });
  const [call, pong, refusal] = sent.slice(2);
  assert.deepEqual(call.params, {
    name: 'pay',
    arguments: { sum: 1 },
    _meta: { 'manes/key': 'k' },
  });
  assert.deepEqual([pong.result, refusal.error.code, logged], [{}, -32601, ['ready']]);
});

test('an error of the tool or of the protocol fails the call', () => {
  for (const [answer, val] of [
    [{ result: { content: texts('no \ud83d'), isError: true } }, 'no \ufffd'],
    [{ result: { content: 'text' } }, /not a list/],
    [{ error: { message: 'closed' } }, /refused tools\/call: closed/],
  ])
    assert.throws(() => connected(() => answer).client.callTool('a', '{}', ''), {
      tag: 'failed',
      val,
    });
});

test('the text gets the structured result unless it has it already', () => {
  for (const [parts, structuredContent, text] of [
    [[], { a: 1 }, '{"a":1}'],
    [['Done.'], { a: 1 }, 'Done.\n{"a":1}'],
    [['[1]'], { a: 2 }, '[1]'],
    [['x', '{"b":2,"a":1}'], { result: ['x', { a: 1, b: 2 }] }, 'x\n{"b":2,"a":1}'],
  ]) {
    const data = JSON.stringify(structuredContent);
    assert.deepEqual(outputOf({ content: texts(...parts), structuredContent }), { text, data });
  }
});

test('binary data stays out of the text, and out of a result that is too large', () => {
  const content = [
    { type: 'image', mimeType: 'image/png', data: 'AAAA\nAA==' },
    { type: 'resource', resource: { uri: 'a:b', text: 'c' } },
  ];
  assert.equal(outputOf({ content }).text, '(4 bytes of image/png are left out)\na:b:\nc');
  const small = outputOf({ structuredContent: { file: 'A'.repeat(12_000) } });
  assert.equal(small.text, '{"file":"(9000 bytes of binary data are left out)"}');
  assert.equal(JSON.parse(small.data).file.length, 12_000);
  const large = outputOf({ structuredContent: { file: 'A'.repeat(4 << 20) } });
  assert.equal(large.data, large.text);
});

test('a file belongs to the innermost installed package', () => {
  const inner = 'node_modules/.pnpm/b/node_modules/@a/b';
  assert.equal(packageAround(`${inner}/dist/index.js`), inner);
  assert.equal(packageAround('my_node_modules/a/index.js'), undefined);
});
