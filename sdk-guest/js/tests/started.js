// The functions that return promises, and the tools of a turn.

import assert from 'node:assert/strict';
import { beforeEach, test } from 'node:test';
import { CallError } from '../errors.js';
import { sendAsync } from '../http.js';
import { askAsync, Conversation } from '../models.js';
import { mock, reset } from '../testing.js';
import { available, callAsync } from '../tools.js';
import { useTools, useToolsAsync } from '../turn.js';

beforeEach(reset);

test('promises use the mocks of the functions that wait', async () => {
  mock('manes/models', { ask: (model, prompt) => `${model}: ${prompt}` });
  mock('manes/tools', { call: (_, { n }) => ({ data: n + 1 }) });
  mock('manes/http', { send: ({ body }) => ({ status: 201, body }) });
  const [text, output, response] = await Promise.all([
    askAsync('small', 'Why?'),
    callAsync('a/next', { n: 1 }),
    sendAsync('https://example.com', { method: 'POST', json: [1] }),
  ]);
  assert.deepEqual([text, output.data, response.json()], ['small: Why?', 2, [1]]);
});

test('a failure rejects the promise', async () => {
  mock('manes/tools', {
    call() {
      throw new CallError('denied', 'no grant');
    },
  });
  await assert.rejects(callAsync('a/write'), { code: 'denied' });
  await assert.rejects(askAsync('', 'Why?'), /ask of manes\/models has no mock/);
});

test('both kinds of answers give the model the same results', async () => {
  const names = ['a/one', 'a/denied', 'own', 'unknown', 'a/two'];
  mock('manes/tools', {
    available: () => names.filter((name) => name.includes('/')).map((name) => ({ name })),
    call(name) {
      if (name === 'a/denied') throw new CallError('denied', 'no grant');
      return name;
    },
  });
  mock('manes/models', {
    complete: ({ messages }) =>
      messages.length === 2
        ? { calls: names.map((name) => ({ name })) }
        : { text: messages.slice(3).map(({ val }) => val.text).join('|') },
  });
  const conversation = (call) =>
    new Conversation('', { tools: [...available(), { name: 'own', parameters: {}, call }] });
  const expected = 'a/one|denied: no grant|mine|unavailable: there is no tool unknown|a/two';
  assert.equal(conversation(() => 'mine').answer('go'), expected);
  assert.equal(await conversation(async () => 'mine').answerAsync('go'), expected);
});

test('a function of the author keeps its place between the tools of the host', async () => {
  const steps = [];
  const start = (name) => {
    steps.push(`start ${name}`);
    return () => steps.push(`end ${name}`);
  };
  const hosted = (name) => ({
    name,
    call: {
      start: () => start(name),
      withText: () => steps.push(`call ${name}`),
      withTextAsync: () => Promise.resolve().then(start(name)),
    },
  });
  const tools = [hosted('a'), hosted('b'), { name: 'own', call: () => steps.push('own') }, hosted('c')];
  const calls = tools.map(({ name }) => ({ id: name, name, arguments: '{}' }));
  const before = ['start a', 'start b', 'end a', 'end b', 'own'];

  assert.equal([...useTools(calls, tools)].length, 4);
  assert.deepEqual(steps.splice(0), [...before, 'call c']);
  await useToolsAsync(calls, tools);
  assert.deepEqual(steps, [...before, 'start c', 'end c']);
});
