// How an event reaches the entry of a program, and what the entry remembers.

import assert from 'node:assert/strict';
import { beforeEach, test } from 'node:test';
import { withAccessors } from '../dispatch.js';
import { ThreadSession } from '../program/frameworks/session.js';
import { watched } from '../program/frameworks/context.js';
import { Agent } from '../index.js';
import { activation } from '../program/activation.js';
import { answer, entryOf, tryLoading } from '../program/entry.js';
import { resultOf } from '../program/response.js';
import { settings } from '../program/settings.js';
import { program } from '../program/source.js';
import { warnOfLostTurns } from '../program/unfinished.js';
import { logs, reset, run } from '../testing.js';

beforeEach(() => {
  reset();
  for (const name of Object.keys(settings())) delete settings()[name];
  Object.assign(program, { name: 'answer', parameter: 'data', hasParts: true, usesMemory: false });
});

/** Gives the data to the entry in an attempt, which has the memory. */
async function ask(entry, data, { thread, user, history, failed } = {}) {
  const extensions = { partitionkey: thread, manesuser: user, maneshistory: history };
  extensions.manesunfinished = failed;
  activation.keepsUnfinished = false;
  const event = {
    flow: 'f',
    topic: 't',
    contentType: 'application/json',
    data: JSON.stringify(data),
  };
  activation.event = withAccessors({ ...event, extensions });
  let result;
  const handler = async () => {
    result = await answer(await entryOf(entry), activation.event);
    warnOfLostTurns();
  };
  await run(new Agent({ name: 'a' }).on('t', handler), 't', {}, { thread, user });
  return result;
}

const echo = async (request) =>
  Response.json([new URL(request.url).pathname, await request.json()]);

test('`input` shapes a text in one pass, and leaves an object alone', async () => {
  settings().input = { topic: 'About {text}', who: ['{user}', '{thread}'], depth: 2 };
  const same = (data) => data;
  assert.deepEqual(await ask(same, '"{user}" $&', { user: 'ada' }), {
    topic: 'About "{user}" $&',
    who: ['ada', 'f'],
    depth: 2,
  });
  assert.equal((await ask(same, 42)).topic, 'About 42');
  assert.deepEqual(await ask(same, { topic: 'tea' }), { topic: 'tea' });
});

test('`{messages}` in `input` is the conversation, for a function and for a route', async () => {
  Object.assign(settings(), { thread: 'thread/a/', input: { said: '{messages}', model: 'small' } });
  const count = ({ said, model }) => `${model} ${said.length}`;
  assert.equal(await ask(count, 'one', { thread: 't' }), 'small 1');
  settings().route = 'POST /chat';
  const handler = async (request) => new Response(count(await request.json()));
  assert.equal(await ask(handler, '{messages}', { thread: 't' }), 'small 3');
});

test('`function` can name a method, an expression or a factory', async () => {
  program.name = 'shop.greet';
  const shop = {
    word: 'Hi',
    greet(name) {
      return `${this.word} ${name}`;
    },
  };
  assert.equal(await ask(shop, 'Ada'), 'Hi Ada');
  program.name = 'new Shop().greet';
  assert.equal(await ask(async () => [shop, 'greet'], 'Bo'), 'Hi Bo');
  program.name = 'new Shop().greeter()';
  assert.equal(await ask(async () => [(name) => `Ho ${name}`], 'Bo'), 'Ho Bo');
  program.name = 'make()';
  settings().config = { depth: 2 };
  const make = async (config) => () => config?.configurable ?? 'nothing';
  assert.deepEqual(await ask(make, '', { user: 'ada' }), {
    assistant_id: 't',
    graph_id: 't',
    depth: 2,
    thread_id: 'f',
    user_id: 'ada',
    userId: 'ada',
  });
  for (const [code, id] of [
    ['const id = given?.assistant_id; if (!id || !store) throw 1;', 't'],
    ['const id = given?.assistant_id ?? "default";', undefined],
    ['const id = given["assistant_id"]; store.get([id || "all"]);', undefined],
    ['const { assistant_id: id = DEFAULT } = given;', undefined],
    ['', 't'],
  ]) {
    program.code = code;
    assert.equal((await ask(make, '')).assistant_id, id, code);
  }
  program.parameter = 'none';
  assert.equal(await ask(make, ''), 'nothing');
  await assert.rejects(ask(shop, ''), /remove the parentheses/);
});

test('a route gets the body of `useChat` for a text, and an object as it is', async () => {
  settings().route = 'POST /api/chat';
  const [path, { messages }] = await ask({ fetch: echo }, 'Hi');
  assert.equal(path, '/api/chat');
  assert.deepEqual(messages, [{ id: 'f-0', role: 'user', parts: [{ type: 'text', text: 'Hi' }] }]);
  program.hasParts = false;
  assert.deepEqual((await ask(echo, 'Hi'))[1].messages, [{ role: 'user', content: 'Hi' }]);
  assert.deepEqual((await ask(echo, { a: 1 }))[1], { a: 1 });
  await assert.rejects(
    ask(() => 'text', 'Hi'),
    /no Response/,
  );
});

test('the next request to a route has the finished calls of tools, as that of `useChat`', async () => {
  Object.assign(settings(), { route: 'POST /api/chat', thread: 'thread/a/' });
  const after = async (thread, ...stream) => {
    await ask(() => new Response(...stream), 'a', { thread });
    return (await ask(echo, 'b', { thread }))[1].messages.slice(1, -1);
  };
  const chunks = [
    { type: 'tool-input-available', toolCallId: 'c', toolName: 't', input: 1, providerMetadata: {} },
    { type: 'tool-output-available', toolCallId: 'c', output: 2 },
  ];
  const events = chunks.map((chunk) => `data: ${JSON.stringify(chunk)}\n\n`).join('');
  const headers = { 'x-vercel-ai-ui-message-stream': 'v1' };
  const [{ parts }] = await after('new', events, { headers });
  assert.deepEqual(
    parts.map((part) => [part.type, part.input, part.output, part.callProviderMetadata]),
    [['tool-t', 1, 2, undefined]],
  );
  assert.match(logs[0].message, /finds no text/);

  program.hasParts = false;
  const lines = '9:{"toolCallId":"c","args":1}\na:{"toolCallId":"c","result":2}\ne:{}\n0:"Two"\n';
  const toolInvocations = [{ state: 'result', toolCallId: 'c', args: 1, result: 2 }];
  assert.deepEqual(await after('old', lines), [
    { role: 'assistant', content: '', toolInvocations },
    { role: 'assistant', content: 'Two' },
  ]);
  const other = '0:{"text":"Two"}';
  assert.deepEqual(await after('other', other), [{ role: 'assistant', content: other }]);
});

test('a thread remembers its turns, and the history of a client only begins it', async () => {
  program.parameter = 'messages';
  settings().thread = 'thread/a/';
  const said = (messages) => messages.map(({ content }) => content).join('+');
  const history = JSON.stringify([{ role: 'user', content: '0' }]);
  assert.equal(await ask(said, 'a', { thread: 'one', history }), '0+a');
  assert.equal(await ask(said, 'b', { thread: 'one', history }), '0+a+0+a+b');
  assert.equal(await ask(said, 'c', { thread: 'two' }), 'c');
  program.usesMemory = true;
  assert.equal(await ask(said, 'd', { thread: 'one' }), 'd');
  assert.deepEqual(logs, []);
});

test('a thread without a grant causes a warning with the missing line', async () => {
  program.parameter = 'messages';
  settings().agent = 'support';
  await ask(() => '', 'a', { thread: 'one' });
  assert.match(logs[0].message, /forgets.*`memory = \["thread\/\*"\]` to the agent's section/);
});

test('the streams of the AI SDK become text, and their errors fail', async () => {
  const parts = (...all) =>
    new Response(
      `${all.map((part) => `data: ${JSON.stringify(part)}\n\n`).join('')}data: [DONE]\n\n`,
      {
        headers: { 'x-vercel-ai-ui-message-stream': 'v1' },
      },
    );
  const [start, delta] = [{ type: 'text-start' }, (text) => ({ type: 'text-delta', delta: text })];
  assert.equal(await resultOf(parts(start, delta('A'), delta('b'), start, delta('C'))), 'Ab\n\nC');
  assert.equal(await resultOf(new Response('f:{}\n0:"A\\n"\n9:{}\n0:"b"\n')), 'A\nb');
  assert.equal(await resultOf(new Response('0:30 is the time')), '0:30 is the time');
  for (const response of [
    parts(delta('A'), { type: 'error', errorText: 'no luck' }),
    new Response('0:"A"\n3:"no luck"\n'),
    new Response('no luck', { status: 422 }),
  ]) {
    await assert.rejects(resultOf(response), /no luck/);
  }
});

const chat = (...texts) =>
  JSON.stringify(texts.map((content, at) => ({ role: at % 2 ? 'assistant' : 'user', content })));
const texts = (messages) => messages.map(({ content }) => content);
const failed = chat('pay', 'paid');

test('an unfinished turn comes before the new message, and stays', async () => {
  program.parameter = 'messages';
  settings().thread = 'thread/a/';
  await ask(() => 'ok', 'hi', { thread: 't' });
  await ask(() => 'done', 'pay', { thread: 't', failed, history: chat('hi', 'ok', 'pay') });
  assert.equal((await ask(texts, 'bye', { thread: 't' })).join(' '), 'hi ok pay paid pay done bye');
  assert.deepEqual(logs, []);
});

test('the history of a client doubles no unfinished turn', async () => {
  program.parameter = 'messages';
  settings().thread = 'thread/a/';
  for (const [thread, history, expected] of [
    ['a', chat('hi', 'ok'), ['hi', 'ok', 'pay', 'paid', '?']],
    ['b', chat('hi', 'ok', 'pay'), ['hi', 'ok', 'pay', 'paid', '?']],
    ['c', chat('pay', 'I will'), ['pay', 'I will\n\npaid', '?']],
  ])
    assert.deepEqual(await ask(texts, '?', { thread, history, failed }), expected);
  await assert.rejects(ask(texts, '?', { failed: '[1]' }), /manesunfinished/);
});

test('a session takes an unfinished turn once, and a plain function causes a warning', async () => {
  const count = async () => (await new ThreadSession().getItems()).length;
  const twice = async () => [await count(), await count()];
  assert.deepEqual(await ask(twice, '?', { thread: 't', failed }), [2, 2]);
  assert.equal(await ask(count, '?', { thread: 't' }), 2);
  assert.deepEqual(logs, []);
  await ask(() => '', '?', { thread: 't', failed });
  assert.match(logs[0].message, /forgets a failed turn/);
});

test('a trial finds the entry, calls nothing, and only compiles a script', async () => {
  settings().only_load = true;
  const load = (name, code) => {
    Object.assign(program, { name, code: `(async (link) => { ${code} })` });
    return tryLoading();
  };
  const fails = 'throw new Error("it ran")';
  await load('answer', `link.entry = () => { ${fails} }`);
  await load('make()', `link.entry = () => { ${fails} }`);
  await load('__main__', fails);
  await assert.rejects(load('answer', fails), /it ran/);
  await assert.rejects(load('shop.answer', 'link.entry = {}'), /neither a function/);
  await assert.rejects(load('__main__', '('), SyntaxError);
});

test('a context warns of the fields that nothing supplies', async () => {
  const context = await watched({ user_id: 'ada' });
  assert.equal(
    JSON.stringify([context, structuredClone(context).user_id]),
    '[{"user_id":"ada"},"ada"]',
  );
  context.own = 1;
  assert.deepEqual([context.own, logs], [1, []]);
  assert.equal(context.desk, undefined);
  program.code = 'requestContext.get("db").query(); requestContext?.get("tone") ?? "dry"';
  await ask({ hasOwnMemory() {}, getMemory() {}, generate: () => ({ text: '' }) }, 'Hi');
  assert.deepEqual(
    logs.map(({ message }) => message.match(/reads `(\w+)` from the context/)[1]),
    ['desk', 'db'],
  );
});

test('the path of a route gets the thread, which cannot lead to another route', async () => {
  Object.assign(settings(), { route: 'POST /chat/{thread}', input: { text: '{text}' } });
  const path = (request) => new Response(new URL(request.url).pathname);
  assert.equal(await ask(path, 'Hi', { thread: 'a/b' }), '/chat/a%2Fb');
  await assert.rejects(ask(path, 'Hi', { thread: '..' }), /another route/);
});
