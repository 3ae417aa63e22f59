// The division of a program for `outside`, and its process. The test plays the host.

import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { test } from 'node:test';
import { openToolchain } from '../../../sdk-guest/js/build/program/toolchain.js';
import { ownToolsOf } from '../../../sdk-guest/js/build/tools/index.js';
import { folder, toolchain, write } from './project.js';

process.chdir(folder);
const tools = openToolchain(toolchain());
const ALL = `import * as all from './db'; export const answer = () => all;`;

function build(files, names = ['db.ts'], rules = []) {
  write({
    'agent.ts': ALL,
    'node_modules/pg/package.json': '{}',
    'node_modules/pg/index.js': '',
    ...files,
  });
  Object.assign(process.env, {
    MANES_OUTSIDE: JSON.stringify(names),
    MANES_OWN_RULES: JSON.stringify(rules),
  });
  return ownToolsOf(tools, 'agent.ts');
}

async function start(context, code) {
  write((await build({ 'db.ts': code })).forHost.process.files);
  // Node would connect a child through sockets, and the host uses pipes.
  const child = spawn('sh', ['-c', 'cat | node run.mjs | cat'], {
    stdio: 'pipe',
  });
  context.after(() => child.stdin.end());
  child.stderr.resume();
  const lines = createInterface(child.stdout)[Symbol.asyncIterator]();
  async function send(message) {
    child.stdin.write(`${JSON.stringify(message)}\n`);
    return JSON.parse((await lines.next()).value ?? null);
  }
  return { child, send, call: (tool, given = {}) => send({ tool, arguments: given }) };
}

test('the build lists tools under the names that the model sees', async () => {
  const agent = `import { tool } from 'ai'; import { z } from 'zod'; import { book } from './db';
    const weatherTool = tool({ inputSchema: z.object({ city: z.string() }), execute: book });
    function pay({ to: receiver }, amount = 1) {}
    export const answer = () => ({ tools: { weather: weatherTool } });`;
  const db = 'export const book = (seat) => 1, unused = () => 2;';
  assert.deepEqual(
    (await build({ 'agent.ts': agent, 'db.ts': db }, ['db.ts'], ['pay', '*'])).forHost.tools,
    [
      { name: 'book', outside: true, parameters: ['seat'] },
      { name: 'weather', outside: false, parameters: ['city'] },
      { name: 'pay', outside: false, parameters: ['to', 'amount'] },
    ],
  );
  await assert.rejects(build({ 'agent.ts': agent }, [], ['weatherTool']), /is own\/weather$/);
});

test('the build refuses what cannot be divided', async () => {
  const files = {
    'agent.ts': `import { it } from './db'; import './cart'; it;`,
    'cart.ts': 'const items = []; export const add = (item) => items.push(item);',
  };
  for (const [code, message, names] of [
    ['export class it {}', /`it` of db.ts is a class.*move it from agent.ts/],
    ['export function* it() {}', /is a generator/],
    [`import pg from 'pg'; export const it = new pg.Pool();`, /an object of pg/],
    ['export let it = 0; const count = () => it++;', /db.ts:1 changes `it`/],
    [`export { add as it } from './cart';`, /cart.ts:1 changes `items`/],
    [`import './agent';`, /into a third file/],
    [`export { log as it } from 'manes';`, /works only in the sandbox/],
    ['', /only whole modules/, ['db.ts:it']],
    ['', /does not exist/, ['bd.ts']],
    ['', /the agent itself stays/, ['agent.ts']],
  ])
    await assert.rejects(build({ ...files, 'db.ts': code }, names), message);
});

test('both sides can have a table that is filled on import', () =>
  build({
    'agent.ts': `import './db'; import './settings';`,
    'db.ts': `import './settings';`,
    'settings.ts': `const all = {}; ['a'].forEach((key) => { all[key] = 1; });`,
  }));

test('the advice names the module with the functions, and not the one with the client', async () => {
  const files = {
    'pool.ts': `import pg from 'pg'; export const pool = new pg.Pool();`,
    'db.ts': `import { pool } from './pool'; export const count = () => pool.query('');`,
  };
  assert.match((await build(files, [])).forGuest.advice, /names = \["db.ts"\]/);
  await assert.rejects(build(files, ['pool.ts']), /names = \["db.ts"\]/);
});

test('the process describes the tools of a toolkit, and knows which are not its own', async (context) => {
  const { call, send } = await start(
    context,
    `import { DynamicTool } from '@langchain/core/tools';
    export const kit = ['echo'].map((name) => new DynamicTool({ name, description: '', func: async (text) => text }));`,
  );
  assert.match(
    (await send({ tool: 'kit', arguments: {}, describe: true })).text,
    /"langchain","name":"echo"/,
  );
  assert.deepEqual(await call('echo', { input: 'hi' }), { request: { context: true } });
  assert.equal((await send({ response: { context: {} } })).text, 'hi');
  assert.deepEqual(await call('other'), { inside: true });
});

test('prints stay off the channel, and the process ends with its input', async (context) => {
  const { child, call } = await start(
    context,
    `import { execSync } from 'node:child_process';
    export function loud() { console.log('a'); execSync('echo b; cat', { stdio: 'inherit' }); return __dirname; }
    export function spin() { execSync('echo spins >&2', { stdio: 'inherit' }); for (;;); }`,
  );
  assert.equal((await call('loud')).text, folder);
  assert.match((await call('constructor')).refused, /has no constructor/);
  call('spin');
  for await (const line of createInterface(child.stderr)) if (line === 'spins') break;
  child.stdin.end();
  await once(child, 'exit');
});

test('requests go to the guest one at a time, and only during their call', async (context) => {
  const { call, send } = await start(
    context,
    `import { get } from 'node:https'; import { text } from 'node:stream/consumers';
    const url = 'https://127.0.0.1:1/a?b';
    let late;
    export const both = () => Promise.all([fetch(url).then((got) => got.text()), new Promise((done) => get(url, done)).then(text)]);
    export function leave() { late = new Promise((done) => setTimeout(done, 50)).then(() => fetch(url)); }
    export const collect = () => late;`,
  );
  const response = { status: 200, headers: [], body: btoa('hi') };
  assert.equal((await call('both')).request.url, 'https://127.0.0.1:1/a?b');
  assert.equal((await send({ response })).request.url, 'https://127.0.0.1:1/a?b');
  assert.equal((await send({ response })).text, '["hi","hi"]');
  await call('leave');
  assert.match((await call('collect')).text, /has ended/);
});
