// MCP servers in the sandbox: two official ones, and one in TypeScript. The last test removes their sources.

import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import {
  cpSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
} from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { Worker } from 'node:worker_threads';
import { failure, folder, manes, output, write } from './project.js';
import { useFiles } from './servers/files.js';

const [secret, canary] = [randomUUID(), randomUUID()];
const echo = new Worker(new URL('servers/echo.js', import.meta.url), { workerData: secret });
const url = `http://127.0.0.1:${await once(echo, 'message')}`;
echo.unref();

const at = (path) => join(folder, path);
const model = '[model.default]\nuses = "script:model.toml"\n';

cpSync(new URL('servers', import.meta.url), folder, { recursive: true });
for (const name of ['filesystem', 'memory']) {
  const path = `node_modules/@modelcontextprotocol/server-${name}`;
  cpSync(at(`../${path}`), at(path), { recursive: true });
}
for (const name of ['graph', 'scratch', 'native']) mkdirSync(at(name));
write({
  'package.json': '{ "type": "module" }',
  'model.toml': '[[reply]]\ntext = "Sunny."',
  'token.txt': secret,
  'canary.txt': canary,
  'notes/dot.png': 'picture',
  'rules/law.txt': 'Be kind.',
  'caller.js': `import { call } from 'manes/tools';
    export const answer = (calls) => calls.map(([name, given]) => {
      try { return call(name, given).text; } catch (error) { return error.code + ': ' + error.message; }
    });`,
  'manes.toml': `${model}
    [agent.caller]
    source = "caller.js"
    function = "answer"
    subscribe = ["ask"]
    tools = ["files/*", "graph/*", "own/*"]
    attempts = 1
    limits = { deadline_ms = 300000 }

    [mcp.files]
    source = "npm:@modelcontextprotocol/server-filesystem"
    args = ["notes", "rules"]
    directories = [{ host = "notes", access = "read-write" }, { host = "rules", access = "read" }]

    [mcp.graph]
    source = "npm:@modelcontextprotocol/server-memory"
    directories = [{ host = "graph", access = "read-write" }]
    env = { MEMORY_FILE_PATH = "/graph/memory.jsonl" }

    [mcp.own]
    source = "own.ts"
    directories = [{ host = "scratch", access = "read-write" }, { host = "rules", access = "read" }]
    env = { TOKEN = "secret:api" }
    http = ["POST ${url}/chat/"]

    [secret.api]
    file = "token.txt"
    to = ["${url}/"]`,
});
symlinkSync('../canary.txt', at('rules/relative'));
symlinkSync(at('canary.txt'), at('rules/absolute'));

const flows = [];

/** Makes the calls in one attempt. Each has a tool, its arguments, and its text or a pattern for it. */
function expect(...calls) {
  const { status, stdout, stderr } = manes(
    'run',
    'ask',
    JSON.stringify(calls.map((call) => call.slice(0, 2))),
  );
  assert.equal(status, 0, stdout + stderr);
  flows.push(stderr.match(/manes replay (\w+)/)[1]);
  const texts = JSON.parse(stdout);
  for (const [index, [, , expected]] of calls.entries())
    assert[expected instanceof RegExp ? 'match' : 'equal'](texts[index], expected);
}

test('`manes tools` lists the tools of each server', () => {
  const listed = output('tools');
  for (const tool of [/read_text_file/, /create_entities/, /hang/]) assert.match(listed, tool);
});

test('all tools of the filesystem server work, within its folders', () => {
  const path = '/notes/a/b/one.txt';
  expect(
    ['files/list_allowed_directories', {}, /\/notes\n\/rules$/],
    ['files/create_directory', { path: '/notes/a/b' }, /^Success/],
    ['files/write_file', { path, content: 'old' }, /^Success/],
    ['files/write_file', { path, content: 'eins\nzwölf\ndrei' }, /^Success/],
    ['files/edit_file', { path, edits: [{ oldText: 'drei', newText: 'vier' }] }, /\+vier/],
    ['files/read_file', { path }, 'eins\nzwölf\nvier'],
    ['files/read_text_file', { path, head: 1 }, 'eins'],
    ['files/read_text_file', { path, tail: 2 }, 'zwölf\nvier'],
    ['files/read_multiple_files', { paths: [path, '/rules/law.txt'] }, /zwölf.*Be kind/s],
    ['files/read_media_file', { path: 'dot.png' }, /^\(7 bytes of image\/png are left out\)/],
    ['files/list_directory', { path: '/notes' }, '[DIR] a\n[FILE] dot.png'],
    ['files/list_directory_with_sizes', { path: '/notes' }, /dot\.png +7 B/],
    ['files/directory_tree', { path: '/notes' }, /"a".*"b".*"one\.txt"/s],
    ['files/search_files', { path: '/notes', pattern: '**/*.txt' }, path],
    ['files/get_file_info', { path }, /size: 16\n.*modified: [\w ]+ 2\d{3} .*isFile: true/s],
    ['files/move_file', { source: path, destination: '/notes/two.txt' }, /^Success/],
    ['files/write_file', { path: '/rules/new.txt', content: '' }, /^failed: E.*`directories`/],
    [
      'files/move_file',
      { source: '/rules/law.txt', destination: path },
      /^failed: E.*`directories`/,
    ],
    ['files/read_text_file', { path: '/rules/relative' }, /^failed: E.*`directories`/],
  );
  assert.equal(readFileSync(at('notes/two.txt'), 'utf8'), 'eins\nzwölf\nvier');
  assert.deepEqual(readdirSync(at('rules')), ['absolute', 'law.txt', 'relative']);
});

test('all tools of the memory server work, and its graph outlasts a flow', () => {
  const entities = ['Ada', 'Bob'].map((name) => ({ name, entityType: 'person', observations: [] }));
  const relations = [{ from: 'Ada', to: 'Bob', relationType: 'knows' }];
  expect(
    ['graph/create_entities', { entities }, /Ada/],
    ['graph/create_relations', { relations }, /knows/],
    ['graph/add_observations', { observations: [{ entityName: 'Ada', contents: ['tea'] }] }, /tea/],
  );
  expect(
    ['graph/search_nodes', { query: 'tea' }, /Ada/],
    ['graph/open_nodes', { names: ['Ada', 'Bob'] }, /knows/],
    [
      'graph/delete_observations',
      { deletions: [{ entityName: 'Ada', observations: ['tea'] }] },
      /success/,
    ],
    ['graph/delete_relations', { relations }, /success/],
    ['graph/delete_entities', { entityNames: ['Bob'] }, /success/],
    ['graph/read_graph', {}, JSON.stringify({ entities: [entities[0]], relations: [] }, null, 2)],
  );
});

test('a server in TypeScript has its grants and nothing else', async () => {
  const outside = [at('canary.txt'), '/rules/../canary.txt', '/rules/relative', '/rules/absolute'];
  expect(
    ['own/post', { text: `${url}/chat/completions` }, /^"right Bearer \*+"$/],
    ['own/post', { text: `${url}/other` }, /^failed: fetch failed: .*grant/],
    ['own/read', { text: 'rules/law.txt' }, '"Be kind."'],
    ...outside.map((text) => ['own/read', { text }, /^failed: E.*`directories`/]),
    ['own/files', { text: '/scratch' }, JSON.stringify(await useFiles(at('native')))],
    ['own/meta', { text: '' }, /"manes\/key":"\w+/],
    ['own/hang', { text: '' }, /^failed: the MCP server has not answered/],
    ['own/exit', { text: '' }, 'failed: the MCP server has ended with the exit code 3'],
    ['own/meta', { text: '' }, /^unavailable: .*exit code 3/],
  );
});

test('the message says why a server does not start', () => {
  for (const [mode, message] of [
    ['throw', /RangeError: no such region \(own\.ts:\d+\)/],
    ['deaf', /must use the stdio transport/],
  ]) {
    write({ 'manes.toml': `${model}[mcp.own]\nsource = "own.ts"\nargs = ["${mode}"]` });
    assert.match(failure('tools'), message);
  }
});

test('a package cannot import a file of the project', () => {
  write({
    'manes.toml': `${model}[mcp.nosy]\nsource = "npm:nosy"`,
    'node_modules/nosy/package.json': '{ "name": "nosy", "bin": "bin.js" }',
    'node_modules/nosy/index.js': 'module.exports = require("../../canary.txt");',
  });
  for (const module of ['./index.js', 'nosy']) {
    write({ 'node_modules/nosy/bin.js': `console.log(require("${module}"));` });
    assert.match(failure('build'), /imports canary\.txt, which belongs to no installed package/);
  }
});

test('the ledger has no secret, and replays without the sources', async () => {
  const files = readdirSync(at('.manes/ledger'), { recursive: true })
    .map((name) => at(`.manes/ledger/${name}`))
    .filter((path) => statSync(path).isFile())
    .map((path) => readFileSync(path));
  const isStored = (text) => files.some((bytes) => bytes.includes(text));
  assert.deepEqual(['Bearer secret:api', secret, canary].map(isStored), [true, false, false]);

  await echo.terminate();
  for (const name of [...readdirSync(folder), '.manes/build'])
    if (name !== '.manes') rmSync(at(name), { recursive: true });
  for (const flow of flows)
    assert.match(output('replay', flow, '--ledger', '.manes/ledger'), /identical/);
});
