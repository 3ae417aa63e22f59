// The requests of a program to Gemini and Bedrock and for embeddings, and its placeholders for keys.

import assert from 'node:assert/strict';
import { createRequire, register } from 'node:module';
import { beforeEach, mock, test } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { gzipSync } from 'node:zlib';
import { log } from '../index.js';
import { endBuild } from '../program/snapshot.js';
import { context } from '../testing/state.js';
import { answers, requests } from './program/host.js';

register('./program/hooks.js', import.meta.url);
const { step } = await import('../program/loop.js');
const { fetch } = await import('../program/web/fetch.js');
const { countOf, routeOf } = await import('../program/routes.js');
endBuild();

const EXAMPLES = createRequire(import.meta.url)('../../tests/providers.json');
const warnings = [];
mock.method(log, 'warn', (message) => warnings.push(message));
beforeEach(() => [answers, requests, warnings].forEach((list) => list.splice(0)));

async function settled(promise) {
  const waiting = Symbol('waiting');
  while ((await Promise.race([promise, setImmediate(waiting)])) === waiting)
    assert.ok(step(), 'nothing is left to do');
  return promise;
}

const names = {
  small: 'cheap',
  cheap: 'cheap',
  large: 'default',
  default: 'default',
  '*': 'default',
};
const config = { 'manes.models': JSON.stringify(names) };
const post = (url, json, headers) =>
  context.run({ config }, () =>
    settled(
      fetch(new URL(url, 'https://a.test').href, {
        method: 'POST',
        body: JSON.stringify(json),
        headers,
      }),
    ),
  );
const plain = { result: { status: 200, headers: [], body: Buffer.from('ok') } };
const placeholder = { authorization: 'Bearer manes-adds-the-key' };

test('a path names its format, or at most counts tokens', () => {
  const body = '{"model": "in-body", "anthropic_version": "1"}';
  for (const [path, ...expected] of EXAMPLES.routes) {
    const { kind, name, isStreamed } = routeOf(`https://a.test${path}`, body, '');
    assert.deepEqual([kind, name, isStreamed], expected);
  }
  for (const [path, fields] of EXAMPLES.other_paths) {
    assert.equal(routeOf(`https://a.test${path}`, body, ''), undefined);
    assert.deepEqual(Object.keys(countOf(`https://a.test${path}`, body) ?? {}), fields);
  }
});

test('a body names a further format', async () => {
  for (const [path, marks] of Object.entries({
    '/v1beta/models/small:generateContent': { $format: 'gemini' },
    '/v1beta/models/small:streamGenerateContent?alt=sse': { $format: 'gemini', stream: true },
    '/v1beta/models/small:embedContent': { $format: 'gemini-embeddings' },
    '/model/%73mall/converse': { $format: 'converse' },
    '/openai/deployments/small/embeddings': { $format: 'embeddings' },
  })) {
    answers.push({ result: '{}' });
    await post(path, { a: 1 }, placeholder);
    const body = JSON.stringify({ ...marks, a: 1 });
    assert.deepEqual(requests.at(-1), { model: 'cheap', format: 'chat', betas: '', body });
  }
});

test('a stream of Bedrock has its frames', async () => {
  answers.push({ pieces: ['event: a\ndata: {"é":1}\n\n'], result: 'event: b\ndata: 2\n\n' });
  const response = await post('/model/small/converse-stream', {});
  const bytes = Buffer.from(await settled(response.arrayBuffer()));
  const size = bytes.readUInt32BE(0);
  // The trailer of gzip has the same checksum.
  const checksum = (end) => gzipSync(bytes.subarray(0, end)).subarray(-8).readUInt32LE(0);
  for (const end of [8, size - 4]) assert.equal(bytes.readUInt32BE(end), checksum(end));
  assert.equal(bytes.toString('utf8', 12 + bytes.readUInt32BE(4), size - 4), '{"é":1}');
  assert.equal(size + bytes.readUInt32BE(size), bytes.length);
});

test('embeddings never fall back to a model for conversations', async () => {
  const response = await post('/v1/embeddings', { model: 'e' }, placeholder);
  assert.match((await response.json()).error.message, /uses = "openai\/e"/);
  assert.deepEqual([response.status, requests.length, warnings.length], [403, 0, 1]);
});

test('a granted credential keeps a request plain, unless the manifest names its model', async () => {
  answers.push(plain, plain, { error: { tag: 'budget', val: 'why' } });
  await post('/models/x:generateContent', {}, { 'x-goog-api-key': 'secret:google' });
  await post('/models/x:generateContent', {}, { 'x-goog-api-key': 'granted' });
  const response = await post('/models/small:generateContent', {}, { 'x-goog-api-key': 'granted' });
  assert.deepEqual(
    requests.map(({ method, model }) => method ?? model),
    ['POST', 'POST', 'cheap'],
  );
  assert.equal((await response.json()).error.code, 402);
});

test('a placeholder reaches no server', async () => {
  assert.equal((await post('/v1/audio/speech', {}, placeholder)).status, 403);
  assert.equal((await post('http://a.test/search', { key: 'manes-adds-the-key' })).status, 403);
  assert.match(warnings[0], /to = \["https:\/\/a.test\/"\] and header = "authorization"/);
  answers.push(plain);
  await post('http://a.test/v1/audio/speech', {}, placeholder);
  assert.equal(requests.length, 1);
  assert.doesNotMatch(JSON.stringify(requests), /manes-adds-the-key/);
});

test('tokens are counted without a call', async () => {
  const response = await post('/v1/messages/count_tokens', 'A'.repeat(100_000), placeholder);
  assert.deepEqual([await response.json(), requests], [{ input_tokens: 1600 }, []]);
});

test('one warning says that the fallback has made one model of several', async () => {
  for (const model of ['large', 'small', 'default', 'tiny', 'huge']) {
    answers.push({ result: '{}' });
    await post('/chat/completions', { model });
  }
  assert.equal(warnings.length, 1);
  assert.match(warnings[0], /model_names = \{ "tiny" = "default" \}/);
});
