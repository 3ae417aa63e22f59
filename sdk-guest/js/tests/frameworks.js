// The parts for programs and frameworks that need neither a framework nor a compiler.

import assert from 'node:assert/strict';
import { beforeEach, test } from 'node:test';
import { adaptGraphs } from '../program/frameworks/graphs.js';
import { ThreadSession } from '../program/frameworks/session.js';
import { toolsForModels } from '../program/frameworks/tools.js';
import { Agent, CallError } from '../index.js';
import { scan } from '../memory.js';
import { activation } from '../program/activation.js';
import { inputOf } from '../program/input.js';
import * as relay from '../relay.js';
import { logs, mock, reset, run } from '../testing.js';

beforeEach(reset);

test('tools get distinct names that providers accept, and a denial is a text', async () => {
  const long = `a/${'x'.repeat(70)}`;
  mock('manes/tools', {
    available: () =>
      ['bank/pay.now', 'bank/pay_now', `${long}1`, `${long}2`].map((name) => ({ name })),
    call(name) {
      throw new CallError('denied', name);
    },
  });
  const tools = toolsForModels();
  const names = tools.map(({ name }) => name);
  assert.deepEqual(names, [
    'bank_pay_now',
    'bank_pay_now_2',
    `a_${'x'.repeat(62)}`,
    `a_${'x'.repeat(60)}_2`,
  ]);
  assert.equal(await tools[1].execute({}), 'denied: bank/pay_now');
});

test('a session outgrows an entry, and shrinks again', async () => {
  const inThread = (use) =>
    run(
      new Agent({ name: 'a' }).on('t', () => use(new ThreadSession())),
      't',
      {},
      { thread: 'one' },
    );
  const keys = () => Array.from(scan('threads/'), ({ key }) => key);
  const large = { content: '🌦"'.repeat(100_000) };
  await inThread((session) => session.addItems([{ content: 'first' }, large]));
  assert.ok(
    [...scan('threads/')].every(
      ({ value }) => Buffer.byteLength(JSON.stringify(value)) < 256 * 1024,
    ),
  );
  await inThread(async (session) => {
    assert.deepEqual([await session.getItems(0), await session.getItems(1)], [[], [large]]);
    assert.deepEqual(
      [await session.popItem(), await session.getItems()],
      [large, [{ content: 'first' }]],
    );
  });
  assert.deepEqual(keys(), ['threads/-/one/session/00000']);
  await inThread((session) => session.clearSession());
  assert.deepEqual(keys(), []);
  assert.throws(() => new ThreadSession('chat'), /must end with a slash/);
});

test('without a thread, a session lasts for the event and warns once', async (context) => {
  activation.event = {};
  context.after(() => delete activation.event);
  await new ThreadSession().addItems(['a']);
  await new ThreadSession().addItems(['b']);
  assert.deepEqual(await new ThreadSession().getItems(), ['a', 'b']);
  assert.equal(logs.length, 1);
  assert.match(logs[0].message, /--thread.*metadata\.thread/);
});

test('functions and graphs get the history of a chat, and the flow stands in for a thread', async (context) => {
  const history = [{ role: 'assistant', content: 'Hello' }];
  const messages = [...history, { role: 'user', content: 'Hi' }];
  const extensions = { maneshistory: JSON.stringify(history) };
  const event = { topic: 't', flow: 'f', contentType: 'application/json', data: 'Hi', extensions };
  assert.deepEqual(inputOf(event, 'messages'), messages);
  assert.deepEqual(inputOf({ ...event, data: '[1]' }, 'messages'), [1]);
  assert.throws(
    () => inputOf({ ...event, extensions: { maneshistory: '{' } }, 'messages'),
    /JSON list/,
  );

  const graph = { checkpointer: false, channels: { messages: {} }, invoke: (...given) => given };
  adaptGraphs({ prototype: graph }, Object, { MemorySaver: Object });
  activation.event = event;
  context.after(() => delete activation.event);
  assert.deepEqual(await graph.handleManesEvent(graph, 'Hi', event), [
    { messages },
    {
      configurable: { assistant_id: 't', graph_id: 't', thread_id: 'f' },
      context: { thread_id: 'f' },
    },
  ]);
});

test('relayed requests use their mocks', async () => {
  mock('manes/relay', {
    send: (format, body) => ({ format, body }),
    stream: () => [{ delta: 'a\n\n' }, { delta: 'b' }],
  });
  assert.deepEqual(relay.send('chat', { seed: 7 }), {
    format: 'chat',
    body: { seed: 7, model: 'default' },
  });
  assert.equal((await relay.sendAsync('messages', { model: 'cheap' })).body.model, 'cheap');
  assert.deepEqual([...relay.stream('responses', {})], [{ delta: 'a\n\n' }, { delta: 'b' }]);
  assert.throws(() => relay.send('chat', 'Hello'), /must be an object/);
  assert.throws(() => relay.send('chat', { stream: true }), /call `stream`/);
});
