// `fetch` and the event loop of a program, with a host whose answers the test writes.

import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { register } from 'node:module';
import { beforeEach, test } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import zlib from 'node:zlib';
import { endBuild } from '../program/snapshot.js';
import * as timers from '../program/timers.js';
import { context } from '../testing/state.js';
import { answers, cancelled, requests, waits } from './program/host.js';

register('./program/hooks.js', import.meta.url);
const { failureOf } = await import('../program/failure.js');
const { step } = await import('../program/loop.js');
const { fetch } = await import('../program/web/fetch.js');
endBuild();

beforeEach(() => [answers, cancelled, requests, waits].forEach((list) => list.splice(0)));

/** Runs the event loop until the promise is settled. */
async function settled(promise) {
  const waiting = Symbol('waiting');
  while ((await Promise.race([promise, setImmediate(waiting)])) === waiting)
    assert.ok(step(), 'nothing is left to do');
  return promise;
}

const config = { 'manes.models': '{"small":"cheap","*":"best"}' };
const post = (path, json, init) =>
  context.run({ config }, () =>
    settled(
      fetch(`https://a.test${path}`, { method: 'POST', body: JSON.stringify(json), ...init }),
    ),
  );
const reply = (status, headers = {}) => ({
  result: { status, headers: Object.entries(headers), body: Buffer.from('ok') },
});
const streamed = { model: 'x', stream: true };

test('requests to models get the names of the manifest, and others are HTTP', async () => {
  answers.push({ result: '{}' }, { result: '{}' }, { result: '{}' }, reply(200));
  await post('/v1/messages?beta=true', { model: 'small' }, { headers: { 'Anthropic-Beta': 'b' } });
  await post('/v1/responses', { model: 'constructor' });
  await post('/openai/deployments/small/chat/completions?api-version=1', {});
  await post('/survey/responses', { answer: 1 });
  assert.deepEqual(requests[0], {
    model: 'cheap',
    format: 'messages',
    betas: 'b',
    body: '{"model":"small"}',
  });
  assert.deepEqual(
    requests.slice(1).map(({ model, url }) => model ?? url),
    ['best', 'cheap', 'https://a.test/survey/responses'],
  );
});

test('an early error has its status, and a late one breaks the body', async () => {
  for (const [tag, status] of Object.entries({
    invalid: 400,
    budget: 402,
    denied: 403,
    malformed: 502,
  })) {
    answers.push({ error: { tag, val: 'why' } });
    const response = await post('/responses', streamed);
    assert.deepEqual(
      [response.status, (await response.json()).error],
      [status, { type: tag, code: tag, message: 'why' }],
    );
  }
  answers.push({ pieces: ['a'], error: { tag: 'malformed', val: 'cut off' } });
  await assert.rejects(settled((await post('/responses', streamed)).text()), /cut off/);
});

test('only an exception that an outage has caused asks for a retry', async () => {
  answers.push({ error: { tag: 'unavailable', val: '"best" is down' } });
  const cause = new Error(`503 ${await (await post('/responses', { model: 'x' })).text()}`);
  assert.equal(failureOf(new Error('the node failed', { cause })).tag, 'retry');
  assert.equal(failureOf(new Error('something else')).tag, 'reject');
});

test('an abort or a closed body cancels the call once', async () => {
  for (const json of [{ model: 'x' }, {}]) {
    const controller = new AbortController();
    answers.push({ isSilent: true });
    timers.setTimeout(() => controller.abort(), 50);
    await assert.rejects(post('/responses', json, { signal: controller.signal }), {
      name: 'AbortError',
    });
  }
  const controller = new AbortController();
  answers.push({ pieces: ['a', 'b'] });
  await (await post('/responses', streamed, { signal: controller.signal })).body.cancel();
  controller.abort();
  await assert.rejects(post('/responses', streamed, { signal: controller.signal }), {
    name: 'AbortError',
  });
  assert.deepEqual([cancelled, requests.length], [[1, 2, 3], 3]);
});

test('the default timeout of an SDK limits HTTP, but not a model', async () => {
  const timer = timers.setTimeout(assert.fail, 600_000);
  answers.push({ result: '{}' }, reply(200));
  await post('/responses', { model: 'x' });
  await post('/files', {});
  timers.clearTimeout(timer);
  assert.deepEqual(waits, [null, 600_000]);
});

test('timers fire in order, and a busy one holds up no other', async () => {
  const order = [];
  const spin = () => order.length < 3 && timers.setImmediate(spin);
  spin();
  for (const [name, ms] of Object.entries({ c: 4, a: 2, b: 2 }))
    timers.setTimeout(() => order.push(name), ms);
  timers.clearTimeout(Number(timers.setInterval(assert.fail, 1)));
  while (step());
  assert.deepEqual(order, ['a', 'b', 'c']);
});

test('references become the items of earlier answers', async () => {
  const piece = 'data: {"type":"response.output_item.done","item":{"id":"b"}}\n\n';
  answers.push(
    { result: '{"output":[{"id":"a"}]}' },
    { pieces: [piece], result: 'end' },
    { result: '{}' },
  );
  await post('/responses', { model: 'x' });
  assert.equal(await settled((await post('/responses', streamed)).text()), `${piece}end`);
  const input = ['a', 'b', 'c'].map((id) => ({ type: 'item_reference', id }));
  await post('/responses', { model: 'x', input });
  assert.deepEqual(JSON.parse(requests[2].body).input, [{ id: 'a' }, { id: 'b' }, input[2]]);
});

test('a redirect takes no credential to another origin', async () => {
  answers.push(
    reply(307, { location: '/b' }),
    reply(302, { location: 'https://b.test/c' }),
    reply(200),
  );
  const response = await post('/a', 1, { headers: { authorization: 'key' } });
  assert.deepEqual(
    [response.url, response.redirected, await response.text()],
    ['https://b.test/c', true, 'ok'],
  );
  const sent = requests.map(
    ({ method, body, headers }) =>
      `${method} ${body.length} ${new Map(headers).has('authorization')}`,
  );
  assert.deepEqual(sent, ['POST 1 true', 'POST 1 true', 'GET 0 false']);

  answers.push(...Array(23).fill(reply(302, { location: '/a' })));
  assert.equal((await post('/a', 1, { redirect: 'manual' })).status, 302);
  await assert.rejects(post('/a', 1, { redirect: 'error' }), /redirects to \/a/);
  await assert.rejects(post('/a', 1), /more than 20 times/);
});

test('a redirect drops the headers of a body only if it changes the method', async () => {
  for (const init of [{ method: 'GET', body: null }, { method: 'PUT' }]) {
    answers.push(reply(303, { location: '/b' }), reply(200));
    await post('/a', 1, { ...init, headers: { 'content-type': 'text/csv' } });
  }
  const sent = requests.map(({ method, headers }) => [
    method,
    new Map(headers).has('content-type'),
  ]);
  assert.deepEqual(sent[1], ['GET', true]);
  assert.deepEqual(sent[3], ['GET', false]);
});

test('a compressed response is decoded, or else fails', async () => {
  async function get(encoding, body) {
    answers.push({ result: { status: 200, headers: [['content-encoding', encoding]], body } });
    return Buffer.from(await (await post('/file', {})).arrayBuffer());
  }
  const code = readFileSync(new URL(import.meta.url));
  const long = Buffer.concat([code, Buffer.alloc(20_000), zlib.gzipSync(code), code]);
  for (const content of [Buffer.alloc(0), Buffer.from('blå'), long]) {
    for (const options of [{}, { level: 0 }, { strategy: zlib.constants.Z_FIXED }]) {
      assert.deepEqual(await get('GZIP', zlib.gzipSync(content, options)), content);
      assert.deepEqual(await get('deflate', zlib.deflateSync(content, options)), content);
      assert.deepEqual(
        await get('deflate, gzip', zlib.gzipSync(zlib.deflateRawSync(content, options))),
        content,
      );
    }
  }
  const tea = zlib.gzipSync('tea');
  const named = Buffer.concat([
    tea.subarray(0, 10),
    Buffer.from('a.txt\0'),
    tea.subarray(10),
    tea,
  ]).fill(8, 3, 4);
  assert.equal(String(await get('gzip', named)), 'teatea');
  assert.deepEqual(await get('utf-8', code), code);
  for (let end = 1; end < tea.length; end += 1)
    await assert.rejects(get('gzip', tea.subarray(0, end)), /damaged/);
  await assert.rejects(get('br', tea), /compressed with br.*\[agent\.NAME\.native]/);
});
