// The web APIs of a program. Each scene runs with them and with those of Node, and must see the same.

import assert from 'node:assert/strict';
import { AsyncLocalStorage as NodeStorage } from 'node:async_hooks';
import { test } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { runJobs } from '../program/jobs.js';
import { AsyncLocalStorage } from '../program/node/async_hooks.js';
import { Promise as OwnPromise, unhandled } from '../program/promise.js';

const names = ['abort', 'blob', 'events', 'form', 'headers', 'messages', 'text'];
const own = Object.assign(
  {},
  ...(await Promise.all(names.map((name) => import(`../program/web/${name}.js`)))),
);

const compare = (name, scene) =>
  test(name, async () => assert.deepEqual(await scene(own), await scene(globalThis)));

/** Returns the result of each function, or the name of its exception. */
const outcomes = (...calls) =>
  Promise.all(
    calls.map((call) =>
      Promise.resolve()
        .then(call)
        .catch(({ name }) => name),
    ),
  );

async function chunksOf(stream) {
  const chunks = [];
  for await (const chunk of stream) chunks.push(chunk);
  return chunks;
}

compare('headers', async ({ Headers }) => {
  const headers = new Headers({ B: ' 1 ', a: 2, Gone: 'x', 'Set-Cookie': 'a=1' });
  headers.append('b', '3');
  headers.append('set-cookie', 'b=2');
  headers.set('A', '');
  headers.delete('GONE');
  const visited = [];
  headers.forEach((value, name) => visited.push(name, value));
  return [
    [
      visited,
      [...new Headers(headers)],
      [...headers.keys()],
      [...headers.values()],
      headers.getSetCookie(),
    ],
    [headers.get('B'), headers.get('no'), headers.has('a'), String(headers)],
    await outcomes(
      ...[{ 'a b': 1 }, { a: 'x\ny' }, [['a']], null, 'text'].map(
        (init) => () => new Headers(init),
      ),
    ),
  ];
});

compare('bodies of each kind', ({ Blob, Response }) => {
  const bytes = new Uint8Array([0, 195, 165, 255]);
  const blob = new Blob(['å', bytes], { type: 'A/b' });
  const bodies = [
    null,
    '',
    'å\ud800',
    7,
    bytes.subarray(1),
    bytes.buffer,
    blob,
    blob.stream(),
    new URLSearchParams('a=b c'),
  ];
  return Promise.all(
    bodies.map(async (body) => {
      const response = new Response(body);
      const copies = [await response.clone().arrayBuffer(), (await response.clone().blob()).size];
      const read = [response.bodyUsed, await response.text(), response.bodyUsed];
      return [
        copies,
        read,
        [...response.headers],
        await outcomes(
          () => response.text(),
          () => response.clone().ok,
        ),
      ];
    }),
  );
});

compare('responses', ({ Response }) => {
  const shown = async (response) => [
    response.status,
    response.ok,
    response.type,
    [...response.headers],
    await response.text(),
  ];
  return outcomes(
    () => shown(Response.json({ a: 1 }, { status: 404 })),
    () => shown(Response.redirect('https://a.test', 307)),
    () => shown(Response.error()),
    () => chunksOf(new Response('text').body),
    () => new Response('{').json(),
    () => new Response('', { status: 204 }),
    () => new Response('', { status: 99 }),
    () => Response.json(undefined),
  );
});

compare('requests', async ({ AbortSignal, Request }) => {
  const first = new Request('HTTPS://A.test:443/a/../ø', {
    method: 'post',
    body: 'x',
    signal: AbortSignal.abort(),
  });
  const second = new Request(first, { redirect: 'manual' }).clone();
  return [
    [
      first.bodyUsed,
      second.url,
      second.method,
      second.redirect,
      second.signal.aborted,
      [...second.headers],
    ],
    await outcomes(...['/path', first].map((input) => () => new Request(input))),
    await outcomes(
      ...['GET', 'PUT'].map((method) => () => new Request(first.url, { method, body: 'y' }).text()),
    ),
    await second.text(),
  ];
});

compare('forms and files', async ({ Blob, File, FormData, Response }) => {
  const form = new FormData();
  for (const name of ['a', 'b"', 'a', 'gone']) form.append(name, 'one\ntwo');
  form.set('a', new File(['å'], 'a.txt', { type: 'text/plain' }));
  form.append('part', new Blob(['abcdef']).slice(1, -2));
  form.delete('gone');
  const response = new Response(form);
  const [, boundary] = response.headers.get('content-type').split('boundary=');
  return [
    [...form.keys()],
    form.get('a').size,
    form.has('gone'),
    (await response.text()).replaceAll(boundary, '').trim(),
  ];
});

compare('events', ({ AbortController, CustomEvent, EventTarget }) => {
  const [target, controller, seen] = [new EventTarget(), new AbortController(), []];
  const note = (name) => (event) => seen.push([name, event.detail, event.target === target]);
  const [twice, removed] = [note('twice'), note('removed')];
  for (const listener of [twice, twice, () => target.removeEventListener('a', removed), removed]) {
    target.addEventListener('a', listener);
  }
  target.addEventListener('a', { handleEvent: note('once') }, { once: true });
  target.addEventListener('a', note('signal'), { signal: controller.signal });
  target.addEventListener('a', (event) =>
    event.detail ? event.stopImmediatePropagation() : event.preventDefault(),
  );
  target.addEventListener('a', note('last'));
  for (const detail of [0, 1]) {
    seen.push(target.dispatchEvent(new CustomEvent('a', { detail, cancelable: true })));
    controller.abort();
  }
  return seen;
});

compare('signals', async ({ AbortController, AbortSignal }) => {
  const [controller, seen] = [new AbortController(), []];
  const any = AbortSignal.any([new AbortController().signal, controller.signal]);
  any.onabort = ({ type }) => seen.push(type, any.reason);
  controller.abort(null);
  controller.abort('again');
  const late = AbortSignal.timeout(1);
  await new Promise((resolve) => setTimeout(resolve, 5));
  return [
    seen,
    await outcomes(
      ...[late, AbortSignal.any([AbortSignal.abort()])].map(
        (signal) => () => signal.throwIfAborted(),
      ),
    ),
  ];
});

compare(
  'streams of text that are cut inside of characters',
  async ({ TextDecoderStream, TextEncoderStream }) => [
    await chunksOf(ReadableStream.from('a🌦\ud83c'.split('')).pipeThrough(new TextEncoderStream())),
    await chunksOf(
      ReadableStream.from([97, 195, 165, 195].map((byte) => Uint8Array.of(byte))).pipeThrough(
        new TextDecoderStream(),
      ),
    ),
  ],
);

test('promises have the same order and the same contexts as in Node', async () => {
  const scene = (Promise, storage) => {
    const seen = [];
    const note = (name) => (value) => seen.push(`${name} ${value} ${storage.getStore()}`);
    const shared = storage.run(
      'maker',
      () => new Promise((resolve) => resolve(Promise.resolve(1))),
    );
    for (const store of ['a', 'b']) {
      storage.run(store, () => {
        shared.then(note('shared')).finally(note('finally')).then(note('after'));
        Promise.reject('no').then(note('never')).catch(note('caught'));
        storage.run('inner', () => Promise.all([shared, 2]).then(note('all')));
      });
    }
    Promise.race([shared, new Promise(String)]).then(note('outside'));
    return seen;
  };
  const found = scene(OwnPromise, new AsyncLocalStorage());
  runJobs();
  const expected = scene(Promise, new NodeStorage());
  await setImmediate();
  assert.deepEqual(found, expected);
});

test('only the end of a rejected chain is unhandled', () => {
  const end = OwnPromise.reject('lost').then(assert.fail);
  runJobs();
  assert.deepEqual([...unhandled.values()], ['lost']);
  end.catch(String);
  assert.equal(unhandled.size, 0);
});
