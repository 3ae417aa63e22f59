// What stands in for the things that the sandbox lacks.

import assert from 'node:assert/strict';
import { once } from 'node:events';
import { join } from 'node:path';
import { beforeEach, test } from 'node:test';
import { privateFields } from '../build/program/patches/streams.js';
import { CallError } from '../errors.js';
import { tablesOf } from '../program/frameworks/ranks.js';
import { placeholder } from '../program/absent.js';
import { lastSteps } from '../program/ending.js';
import { digestOfName } from '../program/files/omitted.js';
import { azureKey } from '../program/frameworks/azure.js';
import { PLACEHOLDER } from '../program/defaults.js';
import { answerOfServer } from '../program/mcp/http.js';
import { sectionForCommand } from '../program/mcp/sections.js';
import { spawn } from '../program/node/child_process.js';
import fs from '../program/node/fs.js';
import { NATIVE_LINE } from '../program/own/advice.js';
import xxhash from '../program/packages/xxhash.js';
import { settings } from '../program/settings.js';
import { endBuild } from '../program/snapshot.js';
import { program } from '../program/source.js';
import { logs, mock, reset } from '../testing.js';

endBuild();
beforeEach(reset);
const end = () => lastSteps.forEach((step) => step());

test('a placeholder can be passed around, but yields no value', async () => {
  const pg = await placeholder('no sockets');
  class Orders extends pg.Pool {}
  assert.equal(new Error() instanceof pg.DatabaseError, false);
  for (const use of [
    () => new Orders(),
    () => pg.native.connect(),
    () => `${pg.version}`,
    () => [...pg.types],
    () => JSON.stringify(pg.defaults),
  ]) {
    assert.throws(use, /no sockets/);
  }
  end();
  assert.deepEqual(
    logs.map(({ message }) => message),
    [`the program has caught this error: no sockets. ${NATIVE_LINE}`],
  );
});

test('scratch files behave as in Node, and the program learns what it lacks or loses', () => {
  program.files = { 'prompts/a.md': 'Be brief.' };
  program.withheld = { 'guide.pdf': 'it is no text file' };
  const at = (name) => join('/tmp/work', name);
  fs.mkdirSync(at('deep'), { recursive: true });
  fs.copyFileSync('/app/prompts/a.md', at('deep/a.md'));
  fs.appendFileSync(at('deep/a.md'), ' Blå!');
  fs.renameSync(at('deep'), at('moved'));
  assert.equal(fs.readFileSync(at('moved/a.md'), 'utf8'), 'Be brief. Blå!');
  fs.truncateSync(at('moved/a.md'), 2);
  fs.truncateSync(at('moved/a.md'), 3);
  assert.equal(fs.readFileSync(at('moved/a.md'), 'utf8'), 'Be\0');
  assert.deepEqual(fs.readdirSync('/tmp/work', { recursive: true }), ['moved', 'moved/a.md']);
  for (const [code, use] of Object.entries({
    EEXIST: () => fs.writeFileSync(at('moved/a.md'), '', { flag: 'wx' }),
    EINVAL: () => fs.renameSync(at('moved'), at('moved/inner')),
    EISDIR: () => fs.writeFileSync(at('moved'), ''),
    ENOENT: () => fs.writeFileSync(at('deep/b.md'), ''),
    ENOTDIR: () => fs.readdirSync(at('moved/a.md')),
    ENOTEMPTY: () => fs.rmdirSync(at('moved')),
  })) {
    assert.throws(use, { code });
  }
  fs.rmSync('/tmp/work', { recursive: true });
  assert.deepEqual([fs.readdirSync('/tmp'), fs.existsSync('/app/other.md'), logs], [[], false, []]);

  assert.equal(fs.existsSync('/app/guide.pdf'), false);
  fs.writeFileSync('/app/report.md', 'Done.');
  end();
  assert.match(logs[0].message, /guide\.pdf, but was not given it, as it is no text file/);
  assert.match(logs[1].message, /written report\.md, but its files are gone/);
});

test('a partial listing, an omitted folder and a note in the home folder cause warnings', () => {
  program.omitted = { '.': [digestOfName('docs')], prompts: [] };
  fs.readdirSync('/app/prompts');
  assert.deepEqual([fs.existsSync('/app/prompts/b.md'), logs], [false, []]);
  program.omitted.prompts.push(digestOfName('b.md'));
  fs.readdirSync('/app/prompts');
  fs.existsSync('/app/docs/a.md');
  fs.writeFileSync('/home/agent/notes.md', '');
  assert.match(logs[0].message, /lists prompts, but sees only a part.*\[agent\.NAME\.native]/);
  assert.match(logs[1].message, /looks for docs\/a\.md.*\[agent\.NAME\.native]/);
  assert.match(logs[2].message, /~\/notes\.md, but its home folder is gone/);
});

test('the placeholder for Azure counts only with an address there', () => {
  process.env.AZURE_OPENAI_API_KEY = PLACEHOLDER;
  assert.equal(azureKey({ model: 'm' }), undefined);
  assert.equal(azureKey({ azureOpenAIApiInstanceName: 'shop' }), PLACEHOLDER);
  process.env.AZURE_OPENAI_API_KEY = 'secret:azure';
  assert.equal(azureKey(), 'secret:azure');
});

test('a command finds its section, also with other paths, unless that is ambiguous', () => {
  const sections = {
    files: { command: ['npx', '-y', '@mcp/files@1.2', './data'] },
    shop: { command: ['node', 'build/shop.js'] },
    east: { command: ['uvx', 'time', '--zone=east'] },
    west: { command: ['uvx', 'time', '--zone=west'] },
  };
  const find = (line) => sectionForCommand(sections, line.split(' '));
  assert.equal(find('npx @mcp/files /app/data'), 'files');
  assert.equal(find('npx tsx /app/src/shop.ts'), 'shop');
  assert.equal(find('uvx time --zone=west'), 'west');
  for (const line of ['uvx time', 'npx @other/files', 'node']) assert.equal(find(line), undefined);
});

test('an MCP client gets the tools of its section in each transport', async () => {
  settings().mcp = { shop: { command: ['shop'] }, bank: { url: 'https://bank.test/mcp' } };
  mock('manes/tools', {
    available: () => ['shop/order', 'bank/pay'].map((name) => ({ name })),
    call(name) {
      throw new CallError('denied', name);
    },
  });
  const list = JSON.stringify({ id: 1, method: 'tools/list' });
  const server = spawn('shop');
  server.stdin.write(list.slice(0, 9));
  server.stdin.write(`${list.slice(9)}\n`);
  const [line] = await once(server.stdout, 'data');
  assert.deepEqual(
    JSON.parse(line).result.tools.map(({ name }) => name),
    ['order'],
  );
  assert.throws(() => spawn('git', ['log']), /\[mcp\.NAME\] with `command = \["git","log"\]`/);

  const send = (url, body) =>
    answerOfServer(new Request(url, { method: body && 'POST' }), body ?? '');
  const pay = JSON.stringify({ id: 2, method: 'tools/call', params: { name: 'pay' } });
  const denial = { content: [{ type: 'text', text: 'denied: bank/pay' }], isError: true };
  assert.deepEqual((await (await send('https://bank.test/mcp/', pay)).json()).result, denial);
  assert.equal(send('https://other.test/mcp', pay), undefined);
  settings().mcp.site = { url: 'https://site.test/*' };
  assert.equal(send('https://site.test/page'), undefined);

  const events = (await send('https://bank.test/mcp')).body.getReader();
  const next = async () =>
    Buffer.from((await events.read()).value)
      .toString()
      .split('data: ')[1];
  await send(new URL(await next(), 'https://bank.test'), pay);
  assert.deepEqual(JSON.parse(await next()).result, denial);
});

test('xxHash has the values of the package', async () => {
  const { h32ToString, h64ToString } = await xxhash();
  const hashes = (text) => [h32ToString(text), h64ToString(text)];
  assert.deepEqual(hashes(''), ['02cc5d05', 'ef46db3751d8e999']);
  assert.deepEqual(hashes('a fairly long text that fills several stripes: 12345'), [
    '2c52c497',
    'a5a56352f7488b72',
  ]);
});

test('the tables of tokens work in both directions', () => {
  const { rankMap, textMap } = tablesOf('! 0 YQ== YWI=\n! 7 /wA=\n');
  assert.deepEqual(['97', '97,98', '255,0', '98'].map(rankMap.get), [0, 1, 7, undefined]);
  assert.deepEqual([textMap.get(7), textMap.get(2)], [Uint8Array.of(255, 0), undefined]);
});

test('a patch fails if its library has changed', () => {
  assert.throws(
    () => privateFields('other', '/a/node_modules/lib/b.js'),
    /this version of lib\/b\.js/,
  );
});

test('a file of the top folder whose name is not in the code causes a warning', () => {
  program.code = "readFile('optional.json')";
  for (const name of ['optional.json', '.env', 'notes.txt'])
    assert.throws(() => fs.readFileSync(`/app/${name}`), /ENOENT/);
  assert.equal(logs.length, 1);
  assert.match(logs[0].message, /cannot open notes\.txt/);
});
