// The build and the runtime of programs, apart from any framework.

import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { ask, failure, folder, manes, output, program, write } from './project.js';

const script = (code, source = 'agent.js') => program(code, { source, name: '__main__' });
const rejection = () => failure('run', 'ask', '{}');

function install(name, code, fields = {}) {
  write({
    [`node_modules/${name}/package.json`]: JSON.stringify({ name, ...fields }),
    [`node_modules/${name}/index.js`]: code,
  });
}

test('a package can count characters with `Intl.Segmenter`, and others still miss `Intl`', () => {
  install(
    'width',
    `const segmenter = new Intl.Segmenter();
    export const width = (text) => [[...segmenter.segment(text)].length, typeof Intl];`,
    { type: 'module' },
  );
  program(`export { width as answer } from 'width';`);
  assert.deepEqual(JSON.parse(ask('e\u0301🇳🇴👩🏽‍💻\r\nx')), [5, 'undefined']);
});

test('a package can read the groups of the last match', () => {
  install('older', 'exports.answer = (text) => /order (.+)/.test(text) && RegExp.$1;');
  program(`export { answer } from 'older';`);
  assert.equal(ask('order A7'), 'A7');
});

test('the function can have any usual form', () => {
  for (const [code, options] of [
    ['const two = await Promise.resolve(2); export const answer = (n: number) => n * two;'],
    ['#!/usr/bin/env node\nfunction answer(n: number) { return n * 2; }'],
    ['export default async (n) => n * 2;', { source: 'agent.mjs', name: 'default' }],
    [
      'exports.answer = (n) => n * 2; if (require.main === module) throw 1;',
      { source: 'agent.js', type: 'commonjs' },
    ],
    ['export async function* answer() { yield "4"; yield null; yield await "2"; yield; }'],
  ]) {
    program(code, options);
    assert.equal(ask(21), '42', code);
  }
});

test('`function` can be an expression over the names of the source', () => {
  write({ 'shop.ts': 'export class Shop { n = 2; times(n) { return n * this.n; } }' });
  for (const [code, name, expected = '42'] of [
    ['import { Shop } from "./shop.js"; // unused', 'new Shop().times'],
    ['export * from "./shop.js";', '(n) => new Shop().times(n)'],
    ['const make = async (by) => ({ a: (n) => n * by });', '(await make(2))["a"]'],
    ['', 'async (text: string) => typeof text', 'string'],
  ]) {
    program(code, { name });
    assert.equal(ask(21), expected, name);
  }
  program('', { name: 'new Shop().times' });
  assert.match(failure('build'), /uses `Shop`, but agent\.ts has no such name/);
  program('', { name: 'a); (b' });
  assert.match(failure('build'), /neither a name nor an expression/);
});

test('the first parameter can ask for the text or for messages', () => {
  const chat = [{ role: 'user', content: 'Hi' }];
  write({ 'other.ts': 'export async function reply(\n  text: string = "",\n) { return [text]; }' });
  for (const [code, data, expected, options] of [
    ['export const answer = async (text: string) => (import.meta.url, [text]);', 42, '42'],
    ['export { reply as answer } from "./other.js";', 42, '42'],
    [
      'function f(text?: string) { return [text]; } export default f;',
      42,
      '42',
      { name: 'default' },
    ],
    ['export const answer = (texts: string[]) => [texts];', ['a'], ['a']],
    [
      'let messages = Date(); async function answer(messages, n = Date()) { return [messages]; }',
      'Hi',
      chat,
    ],
    [
      'exports.answer = messages => [messages];',
      'Hi',
      chat,
      { source: 'agent.js', type: 'commonjs' },
    ],
  ]) {
    program(code, options);
    assert.deepEqual(JSON.parse(ask(data)), [expected], code);
  }
});

test('a program sees only granted variables', () => {
  program(
    'const { GRANTED, HIDDEN } = process.env; export const answer = () => ({ GRANTED, HIDDEN });',
  );
  assert.equal(ask(), '{"GRANTED":"yes"}');
});

test('the keys of providers have placeholders', () => {
  program('export const answer = () => process.env.GROQ_API_KEY;');
  assert.equal(ask(), 'manes-adds-the-key');
});

test('imported JSON with a key fails the build', () => {
  write({ 'local.json': JSON.stringify({ key: `sk-${'q7Zr2LmV'.repeat(6)}` }) });
  for (const from of [
    '"./local.json"',
    '"./local.json" with { type: "json" }',
    '"./local.json?a"',
  ]) {
    program(`import local from ${from}; export const answer = () => local;`);
    assert.match(failure('build'), /local\.json:1 seems to hold a real key/);
  }
});

test('a source in a folder gets its siblings and prompts, but no file that a comment names', () => {
  const packed = {
    'src/index.ts': 'export * from "./paths.js";',
    'src/paths.ts': 'export const paths = [\n// "notes.md",\n"prompts/blå.md" /*! "notes.md" */];',
    'prompts/blå.md': 'Be brief.',
  };
  write({ ...packed, 'notes.md': 'Unrelated.' });
  const code = `import fs from 'node:fs'; import { paths } from './index.js';
    export const answer = (other: string) => [fs.readFileSync(paths[0], 'utf8'), fs.existsSync(other)];`;
  program(code, { source: 'src/agent.ts' });
  assert.deepEqual(JSON.parse(ask('notes.md')), ['Be brief.', false]);
  const build = join(folder, '.manes/build');
  const list = readdirSync(build, { recursive: true }).find((name) => name.endsWith('.inputs'));
  const inputs = readFileSync(join(build, list), 'utf8').trimEnd().split('\n');
  assert.deepEqual(
    inputs.filter((path) => !path.endsWith('.git/index')).sort(),
    ['prompts', 'src', 'src/agent.ts', ...Object.keys(packed)]
      .map((path) => join(folder, path))
      .sort(),
  );
});

test('a script runs until nothing is left to do, or until it exits', () => {
  script(
    'setTimeout(() => console.log(process.argv[2]), 5); setInterval(() => {}, 50).unref(); console.error("log");',
  );
  assert.equal(output('run', 'ask', 'late'), 'late');
  script(
    'setInterval(() => {}, 50); (async () => { console.log(1); process.exit(0); })().catch(console.log);',
  );
  assert.equal(ask(), '1');
  script(
    'Promise.reject(new Error("no luck")).catch((error) => { console.error(error); process.exit(3); });',
  );
  assert.match(rejection(), /exit code 3: Error: no luck/);
});

test('a script and a function can run with arguments', () => {
  const code = `export function main() { console.log(process.argv.slice(2).join('|')); }
    if (require.main === module) main();`;
  for (const name of ['__main__', 'main']) {
    program(code, { name, type: 'commonjs', grants: 'args = ["--task={text}", "{user}"]' });
    assert.equal(ask('a b', '--user', 'ada'), '--task=a b|ada', name);
  }
});

test('a gap of the sandbox names the native mode, even if the program catches its error', () => {
  install('pg', '');
  script(`const uses = [() => new Intl.NumberFormat(), () => import('pg'), () => new Date().toLocaleString('en', { timeZone: 'CET' })];
    for (const use of uses) try { await use(); } catch {}`);
  const { stderr } = manes('run', 'ask', '{}');
  for (const gap of ['Intl is not defined', 'pg cannot work', 'no time zone CET'])
    assert.match(stderr, new RegExp(`has caught this error: .*${gap}.*\\.native]`));
});

test('a locale that is ignored causes a warning', () => {
  script('console.log(1.5.toLocaleString("de"), "ä".localeCompare("z", "de"));');
  assert.match(
    manes('run', 'ask', '{}').stderr,
    /toLocaleString of Number ignores[^]*localeCompare of String/,
  );
});

test('a script that does nothing, ignores its text, forgets or misses a variable causes a warning', () => {
  write({ '.env': 'HIDDEN=no\nGRANTED=yes' });
  script('export const clerk = [process.env.HIDDEN, process.env.GRANTED];');
  const { stderr } = manes('run', 'ask', 'Hi', '--thread', 'one');
  assert.match(stderr, /printed nothing.*\(clerk\)/);
  assert.match(stderr, /forgets the conversation/);
  assert.deepEqual(stderr.match(/reads \w+, but does not see \.env/g), [
    'reads HIDDEN, but does not see .env',
  ]);
  script('console.log("A poem.");');
  assert.match(manes('run', 'ask', 'Hi').stderr, /ignores the text/);
});

test('a subclass of a stream can have any field, and a response has its body as the result', () => {
  program(`class Letters extends ReadableStream { _reader = 1; _state = 2; }
    const start = (controller) => (controller.enqueue(Buffer.from('first')), controller.close());
    export const answer = () => new Response(new Letters({ start }));`);
  assert.equal(ask(), 'first');
});

test('a failure names its type and its line', () => {
  write({
    'lib/deep.ts':
      'type A = 1;\nclass Lost extends Error {}\nexport function fail() {\n  throw new Lost("gone");\n}',
  });
  program('import { fail } from "./lib/deep.js"; export const answer = fail;');
  assert.match(rejection(), /Lost: gone \(lib\/deep\.ts:4\)/);
  script('async function main() {\n  await 1;\n  await fetch("nowhere");\n}\nmain();');
  assert.match(rejection(), /TypeError: "nowhere" is not a whole URL.*\(agent\.js:3\)/);
  script('new Date().toLocaleString("en", { timeZone: "Asia/Tokyo" });');
  assert.match(rejection(), /no time zone Asia\/Tokyo/);
  script('await new Promise(() => {});');
  assert.match(rejection(), /a promise that nothing can resolve/);
});

test('a script prints the same as in Node', () => {
  write({ 'prompts/system.md': 'Be brief, blåbær.' });
  script(`
    import assert from 'node:assert/strict';
    import { AsyncLocalStorage } from 'node:async_hooks';
    import { createHash, createHmac, randomInt } from 'node:crypto';
    import EventEmitter, { once } from 'events';
    import fs from 'node:fs';
    import { readFile } from 'node:fs/promises';
    import path from 'node:path';
    import { createInterface } from 'node:readline';
    import { Readable } from 'node:stream';
    import { pipeline } from 'node:stream/promises';
    import { setTimeout as sleep } from 'node:timers/promises';
    import { fileURLToPath } from 'node:url';
    import { promisify } from 'node:util';
    const { log } = console;
    const file = fileURLToPath(import.meta.url);
    log(file === process.argv[1], fs.readFileSync(path.join(path.dirname(file), 'prompts', 'system.md'), 'utf8'));
    log((await readFile(new URL('prompts/system.md', import.meta.url))).toString('base64url'), fs.existsSync('no.md'));
    for await (const line of createInterface({ input: process.stdin })) log('line', line);
    fs.writeFileSync('draft.txt', 'A draft.');
    log(await readFile(path.resolve('draft.txt'), 'utf8'), fs.rmSync('draft.txt'), fs.readdirSync('prompts').includes('system.md'));
    log(createHash('sha256').update('å').digest('hex'), createHmac('sha1', 'k').update('å').digest('base64'));
    log(new Uint8Array(await crypto.subtle.digest('SHA-1', Buffer.from('a'))), randomInt(4, 5), Buffer.from('å'));
    const store = new AsyncLocalStorage();
    log(await Promise.all([9, 1].map((ms) => store.run(ms, async () => (await sleep(ms), store.getStore())))));
    const emitter = new EventEmitter();
    setImmediate(() => emitter.emit('ready', new Map([[1, new Set([2n])]]), new Date(0), new (class Point { x = 1 })()));
    log('%d items', 3, await once(emitter, 'ready'), await promisify((n, done) => done(null, n))(7));
    await pipeline(Readable.fromWeb(new Response('piped\\n').body), process.stdout, { end: false });
    log(await sleep(9000, 0, { signal: AbortSignal.timeout(1) }).catch((error) => error.cause.name));
    log(new URL('../ø?a=b c', 'https://bücher.example/x/y').href, structuredClone({ a: [1] }, {}), 'to yield or not');
    log(await (await fetch('data:,a%20b')).text(), { yield: 1 }.yield + 1, [...(function* () { yield; yield* [1]; yield 2; })()]);
    log(/(b)(x)?/.test('abc') && [RegExp.$1, RegExp.$2, RegExp.leftContext, RegExp["$'"], /z/.test('a'), RegExp.lastMatch].join());
    log('a1b2'.replace(/([0-9])/g, '') + RegExp.$1, 'a1b2'.replace(/([0-9])/g, () => RegExp.$1 * 2), 'a1b2'.match(/([a-z])/g) + RegExp.$1);
    const depth = (n) => (n ? depth(n - 1) + 1 : 0);
    assert.equal(depth(500), 500);
    try { assert(false, 'wrong'); } catch ({ name, code, message }) { log(name, code, message); }
    for (const end = Date.now() + 3; Date.now() < end; );`);
  const native = execFileSync(process.execPath, ['agent.js'], {
    cwd: folder,
    input: 'one\ntwo',
    encoding: 'utf8',
  });
  assert.equal(ask('one\ntwo'), native.trimEnd());
});

test('a package keeps no random number, time or variable of the build', () => {
  install('dice', 'module.exports = Math.random();');
  install('game', 'module.exports = require("dice");');
  install('watch', 'export default Date.now();');
  install(
    'setting',
    'if (!process.env.GRANTED) throw new Error("unset"); export default process.env.GRANTED;',
  );
  program(`import a from 'dice'; import b from 'game'; import c from 'watch'; import d from 'setting';
    export const answer = () => [a, b, c, d];`);
  const [first, second] = [ask(), ask()].map((text) => JSON.parse(text));
  for (const index of [0, 1, 2]) assert.notEqual(first[index], second[index]);
  assert.equal(first[3], 'yes');
});

test('the libraries are built again after they have changed, and only then', () => {
  install('version', 'try { require("optional"); } catch {} exports.version = 1;');
  program('import { version } from "version"; export const answer = () => version;');
  assert.match(manes('build').stderr, /preparing version/);
  program('import { version } from "version"; export const answer = () => version * 10;');
  assert.doesNotMatch(manes('build').stderr, /preparing/);
  install('version', 'exports.version = 2;');
  output('build');
  assert.equal(ask(), '20');
});

test('what cannot work fails at its first use, with the line of the user', () => {
  install('addon', '', { gypfile: true });
  install('pg', '');
  install('lazy', 'const { Pool } = require("pg"); exports.open = () => new Pool();');
  install('eager', 'import { Pool } from "pg"; export const pool = new Pool();');
  install(
    'choosy',
    'try { require("pg"); exports.kind = "pg"; } catch { exports.kind = "plain"; }',
  );
  program(`import { Agent, get } from 'node:https'; import { exec } from 'child_process';
    import { resize } from 'addon'; import { open } from 'lazy'; import { pool } from 'eager'; import { kind } from 'choosy';
    class Live extends WebSocket { agent = new Agent(); }
    const uses = [() => [kind, new Agent({ keepAlive: true }).options], () => resize(), () => open(), () => pool.query(),
      () => exec('ls'), () => get('a'), () => new Live(), () => require('optional')];
    export const answer = (index: number) => uses[index]();`);
  assert.match(manes('build').stderr, /eager cannot be loaded: pg cannot work.*fails if it uses/);
  assert.equal(ask(0), '["plain",{"keepAlive":true}]');
  [
    /addon cannot work.*native code.*\(agent\.ts:4\)/,
    /pg cannot work.*sockets.*\(agent\.ts:4\)/,
    /eager cannot be loaded: pg cannot work.*\(agent\.ts:4\)/,
    /node:child_process.*MCP server.*\(agent\.ts:5\)/,
    /get of node:https.*with fetch.*\(agent\.ts:5\)/,
    /cannot open a WebSocket/,
    /npm install optional.*\(agent\.ts:5\)/,
  ].forEach((message, index) => assert.match(failure('run', 'ask', String(index + 1)), message));
});

test('a wrong source or a missing package fails the build', () => {
  for (const [code, message] of [
    ['const = 1;', /agent\.ts:1/],
    [
      'export const reply = 1; const inner = (answer) => answer;',
      /no function `answer`.*\(reply\)/,
    ],
    ['export { answer } from "@no/such/file";', /run: npm install @no\/such\n/],
  ]) {
    program(code);
    assert.match(failure('build'), message);
  }
});

test('manes/relay reaches the model of the host', () => {
  program(`import { send, sendAsync, stream } from 'manes/relay';
    const body = { messages: [{ role: 'user', content: 'Weather?' }], max_tokens: 99 };
    export const answer = async () => [
      send('chat', body).choices[0].message.content,
      (await sendAsync('messages', body)).content[0].text,
      [...stream('chat', body)].map(({ choices }) => choices[0]?.delta.content).join(''),
    ];`);
  assert.deepEqual(JSON.parse(ask()), ['Sunny.', 'Sunny.', 'Sunny.']);
});
