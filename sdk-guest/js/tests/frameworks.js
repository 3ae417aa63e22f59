// The parts for programs and frameworks that need neither a framework nor a compiler.

import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { beforeEach, test } from 'node:test';
import { dataFiles } from '../build/program/data.js';
import { ThreadSession } from '../frameworks/session.js';
import { toolsForModels } from '../frameworks/tools.js';
import { Agent, CallError } from '../index.js';
import { scan } from '../memory.js';
import * as relay from '../relay.js';
import { mock, reset, run } from '../testing.js';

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

test('a program gets the data files that it names, but no secrets', (context) => {
  const project = mkdtempSync(join(tmpdir(), 'manes-'));
  context.after(() => rmSync(project, { recursive: true }));
  const wanted = ['data/keywords.csv', 'prompts/a.md', 'src/system.txt'];
  const secret = [
    '.env',
    'api_key.txt',
    'apiKey.txt',
    'credentials.json',
    'secrets/a.md',
    'token.json',
  ];
  for (const path of [...wanted, ...secret, 'data/customers.csv', 'prompts/b.txt']) {
    mkdirSync(dirname(join(project, path)), { recursive: true });
    writeFileSync(join(project, path), path);
  }
  symlinkSync('.env', join(project, 'link.txt'));
  const code =
    "read('system.txt', 'link.txt', join('data', 'keywords.csv'), `./prompts/${name}.md`);";
  writeFileSync(join(project, 'src/agent.js'), code + JSON.stringify(secret));
  assert.deepEqual(
    dataFiles(project, ['src/agent.js']),
    Object.fromEntries(wanted.map((path) => [path, path])),
  );
});
