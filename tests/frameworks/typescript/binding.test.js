// The build and the binding of native programs, with a driver that the test controls. Nothing here confines the
// program, so all addresses are those of a server of this test, which no request may reach.

import assert from 'node:assert/strict';
import { once } from 'node:events';
import { symlinkSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { test } from 'node:test';
import { gzipSync } from 'node:zlib';
import { built, page, START, turn } from './driver.js';
import { folder, output, program, write } from './project.js';

const trap = createServer((socket) => socket.destroy())
  .listen(0, '127.0.0.1')
  .unref();
await once(trap, 'listening');
const { port } = trap.address();
const SITE = `http://127.0.0.1:${port}`;

function build(code, options) {
  program(code, { ...options, grants: '[agent.sample.native]' });
  output('build');
}

test('modules load as in Node, and an error names the line of the user', async () => {
  write({
    'tsconfig.json': '{ "compilerOptions": { "paths": { "@/*": ["./lib/*"] } } }',
    'lib/old.cjs': `const { readFileSync } = require('fs');
      exports.read = (name) => readFileSync(__dirname + '/note.txt', 'utf8') + require(name).size;`,
    'lib/note.txt': 'size ',
    'lib/data.json': '{ "size": 3 }',
  });
  build(`import { read } from '@/old.cjs';
    import { z } from 'zod';
    import { attempt } from 'manes';
    const name = 'node:path', { basename } = await import(name), lazy = await import('zod');
    export function answer(text: string) {
      z.literal('hi').parse(text);
      return [read('./data.json'), basename(import.meta.url), lazy.z === z, attempt()].join();
    }`);
  assert.deepEqual(await turn(), { requests: [], warnings: '', result: 'size 3,agent.ts,true,1' });
  assert.match((await turn({ text: 'no' })).result, /^failed: ZodError.*\(agent\.ts:6\)$/s);
});

test('a function works elsewhere, and an error without a line gets that of its await', async () => {
  build(`import { runInNewContext } from 'node:vm';
    import { statSync } from 'node:fs';
    async function inPage() { const all = [], add = (item) => all.push(item); return add(await 5); }
    export async function answer(text: string) {
      if (text !== 'hi') await runInNewContext('new Promise((_, fail) => setImmediate(() => fail(new Error("far"))))', { Error, Promise, setImmediate });
      return [await runInNewContext('(' + inPage + ')()'), statSync('agent.ts').mtimeMs].join();
    }`);
  assert.equal((await turn()).result, `1,${START}`);
  assert.equal((await turn({ text: 'no' })).result, 'failed: Error: far (agent.ts:5)');
});

test('secrets stay out of the files, and a look for them or a lost file causes a warning', async () => {
  write({
    '.env.local': 'A=1',
    '.npmrc': '',
    'data/credentials.json': '{}',
    'data/tokens.md': 'Count them.',
  });
  symlinkSync('../.env.local', join(folder, 'data/linked.txt'));
  build(`import { readdirSync, writeFileSync } from 'node:fs';
    export const answer = () => (writeFileSync('out.txt', 'x'), readdirSync('data').join() + (process.env.A ?? ''));`);
  assert.deepEqual(
    Object.keys(built().files).filter((path) => /^\.(env|npm|manes)|^manes/.test(path)),
    [],
  );
  const { result, warnings } = await turn();
  assert.equal(result, 'tokens.md');
  assert.match(warnings, /looks for data\/credentials.json.*reads A,.*has written out.txt,/s);
});

test('another package of the workspace finds its files', async () => {
  write({
    'bot/package.json': '{}',
    'core/package.json': '{}',
    'core/prompt.md': 'Be kind.',
    'core/src/index.js':
      "exports.prompt = require('fs').readFileSync(__dirname + '/../prompt.md');",
  });
  build(
    `import { prompt } from '../core/src';
    export const answer = () => prompt + require('fs').existsSync('../core/prompt.md');`,
    { source: 'bot/agent.ts' },
  );
  const { result, warnings } = await turn({ project: 'bot' });
  assert.equal(result, 'Be kind.false');
  assert.match(warnings, /looks for \.\.\/core, /);
});

test('times and random values do not depend on the order of the answers', async () => {
  build(`import { randomBytes, randomInt } from 'node:crypto';
    const draw = () => [Date.now(), Math.random(), crypto.randomUUID(), randomBytes(4).toString('hex'), randomInt(1e9)];
    async function task(name) {
      await fetch('${SITE}/' + name);
      const body = new FormData();
      body.set('values', String(draw()));
      await fetch('${SITE}/' + name + '/post', { method: 'POST', body });
    }
    export async function answer() {
      await Promise.all([task('a'), task('bb')]);
      const joined = draw();
      await new Promise((done) => setTimeout(done, 20));
      const slept = Date.now();
      while (Date.now() < slept + 3000);
      return [joined[0], slept, new Intl.DateTimeFormat('en', { timeZone: 'UTC' }).format(), joined];
    }`);
  async function run(slow, seed) {
    let release;
    const other = new Promise((resolve) => (release = resolve));
    async function answer({ url }) {
      const path = new URL(url).pathname;
      if (path.endsWith('post')) setImmediate(release);
      if (path === slow) await other;
      return { ...page(''), time: START + path.length, stream: path };
    }
    const { requests, result } = await turn({ answer, seed });
    return [result, requests.map((request) => JSON.stringify(request)).sort()];
  }
  const first = await run('/a');
  assert.deepEqual(JSON.parse(first[0]).slice(0, 3), [START + 8, START + 28, '1/1/2030']);
  assert.deepEqual(await run('/bb'), first);
  assert.notEqual((await run('/a', '02'))[0], first[0]);
});

test('each client reaches the model, and fetch follows and decodes', async () => {
  build(`import { once } from 'node:events';
    import http2 from 'node:http2';
    import { request } from 'node:https';
    import { text } from 'node:stream/consumers';
    const body = '{"model":"m","stream":true}', path = '/v1/chat/completions', method = 'POST';
    export async function answer() {
      const moved = await fetch('${SITE}/old');
      return [
        moved.url, await moved.text(),
        await (await fetch('${SITE}' + path, { method, body })).text(),
        await text((await once(request({ host: '127.0.0.1', port: ${port}, path, method }).end(body), 'response'))[0]),
        await text(http2.connect('${SITE}').request({ ':path': path, ':method': method }).end(body)),
      ].join();
    }`);
  function answer({ url }, call) {
    if (call === 'relay.send') return [{ piece: 'a' }, { piece: 'b' }, { result: { Ok: 'c' } }];
    if (url.endsWith('old')) return page('', [['location', '/new']], 302);
    return page(gzipSync('here'), [['content-encoding', 'gzip']]);
  }
  assert.equal((await turn({ answer })).result, `${SITE}/new,here,abc,abc,abc`);
});

test('a route reaches the server of a script, also if that gets no socket', async () => {
  for (const wanted of [0, port]) {
    build(
      `const server = require('http').createServer(async (request, response) => response.end(
        request.url === '/inner' ? String(Date.now()) : await (await fetch('http://127.0.0.1:' + server.address().port + '/inner')).text()));
      if (require.main === module) setTimeout(() => server.listen(${wanted}, '127.0.0.1'), 30);`,
      { source: 'server.cjs', name: '__main__' },
    );
    const seen = await turn({ settings: { route: 'POST /chat', input: { text: '{text}' } } });
    assert.deepEqual(seen, { requests: [], warnings: '', result: String(START + 30) });
  }
});

test('work after the answer is finished or reported, and so is a caught refusal', async () => {
  build(`import { spawnSync } from 'node:child_process';
    import { connect } from 'node:net';
    setInterval(() => {}, 1e6);
    export async function answer() {
      spawnSync('./no-such-program');
      await new Promise((done) => connect(${port}, '127.0.0.1').on('error', done).on('close', done));
      fetch('${SITE}/first').then(() => setTimeout(() => fetch('${SITE}/second'), 100));
      return 'done';
    }`);
  const { result, requests, warnings } = await turn({ answer: () => page('') });
  assert.deepEqual([result, requests.length], ['done', 2]);
  assert.match(warnings, /cannot start .*`connect` in `\[agent.NAME.native\]`.*agent\.ts:3/s);
});

test('a script ends as it does in Node', async () => {
  build(
    `import { text } from 'node:stream/consumers';
    const said = await text(process.stdin);
    if (said === 'hang') await new Promise(() => {});
    setTimeout(() => {
      console.log(said, process.argv[2]);
      if (said === 'throw') throw new Error('late');
      try { if (said !== 'hi') process.exit(Number(said)); } finally { console.log('end'); }
    });`,
    { name: '__main__' },
  );
  const resultOf = async (text) => (await turn({ text })).result;
  assert.equal(await resultOf('hi'), 'hi hi\nend');
  assert.equal(await resultOf('0'), '0 0');
  assert.match(await resultOf('3'), /^failed: .*exit code 3/);
  assert.match(await resultOf('throw'), /^failed: Error: late \(agent.ts:6\)/);
  assert.match(await resultOf('hang'), /nothing can resolve/);
});

test('a file that runs without the rules warns', async () => {
  const files = ['imported.mjs', 'required.cjs', 'worker.mjs', 'forked.mjs'];
  write(Object.fromEntries(files.map((file) => [file, ''])));
  program(
    `import { fork } from 'node:child_process';
    import { once } from 'node:events';
    import { Worker } from 'node:worker_threads';
    export const refund = () => 1;
    export async function answer(text: string) {
      const [imported, required, worker, forked] = text.split(',').map((file) => './' + file);
      await import(imported), require(required);
      await Promise.all([once(new Worker(worker), 'exit'), once(fork(forked), 'exit')]);
    }`,
    { grants: 'tools = ["own/refund"]\n[agent.sample.native]' },
  );
  output('build');
  const { warnings } = await turn({ text: files.join() });
  assert.deepEqual(warnings.match(/(?<=do not apply in )[^,]+/g), files);
});

test('a script builds with a blank tsconfig.json, and its result has no colours', async () => {
  write({ 'tsconfig.json': '// nothing' });
  build(String.raw`console.log('\x1b[31m' + process.argv[2]);`, { name: '__main__' });
  assert.equal((await turn({ text: 'hi' })).result, 'hi');
});
