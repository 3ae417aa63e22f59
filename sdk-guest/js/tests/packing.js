// Which files of a project become a part of a program.

import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { afterEach, beforeEach, test } from 'node:test';
import { projectFiles } from '../build/native/files.js';
import { dataFiles } from '../build/program/data.js';
import { checkModule, mayHaveSecrets } from '../build/program/secrets.js';
import { checkImportedData, trackedFiles } from '../build/program/tracked.js';
import { digestOfName } from '../program/files/omitted.js';

const EXAMPLES = createRequire(import.meta.url)('../../tests/providers.json');
const RANDOM = 'q7Zr2LmV'.repeat(6);
let project;

beforeEach(() => {
  project = mkdtempSync(join(tmpdir(), 'manes-'));
  process.chdir(project);
  delete process.env.MANES_PRIVATE_PATHS;
  delete process.env.MANES_INCLUDED;
});

afterEach(() => {
  process.chdir(tmpdir());
  rmSync(project, { recursive: true });
});

function write(path, text = path) {
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, text);
  return path;
}

function track() {
  execFileSync('git', ['init', '--quiet']);
  execFileSync('git', ['add', '.']);
}

const packing = (paths, code = '') =>
  dataFiles('src/agent.js', { 'src/agent.js': code + JSON.stringify(paths) });
const naming = (paths, code) => (track(), packing(paths, code));

test('a program gets the data files that it names, but no secrets', () => {
  const wanted = ['data/keywords.csv', 'prompts/a.md', 'src/system.txt'];
  const secret = [
    '.env',
    'api_key.txt',
    'apiKey.txt',
    'credentials.json',
    'secrets/a.md',
    'token.json',
  ];
  for (const path of [...wanted, ...secret, 'data/customers.csv', 'prompts/b.txt']) write(path);
  symlinkSync('.env', 'link.txt');
  const code =
    "read('system.txt', 'link.txt', join('data', 'keywords.csv'), `./prompts/${name}.md`);";
  assert.deepEqual(
    naming(secret, code).files,
    Object.fromEntries(wanted.map((path) => [path, path])),
  );
});

test('data is left out for its content', () => {
  for (const text of ['{"apiKey": "abcdefgh"}', 'postgres://me:word@db/a', `ghp_${RANDOM}`]) {
    assert.deepEqual(naming([write('config.json', text)]).leftOut, {
      'config.json': 'it may have secrets',
    });
  }
  assert.deepEqual(naming([write('config.json', 'https://a.test:80/@me')]).leftOut, {});
});

test('data goes along only if Git tracks it, or the manifest lists it', () => {
  const paths = [write('data/a.md'), write('data/blå.md'), write('stray.csv')];
  assert.deepEqual(packing(paths).files, {});
  write('.gitignore', 'blå.md\n*.csv');
  const { files, leftOut, inputs } = naming(paths);
  assert.deepEqual(Object.keys(files), ['data/a.md']);
  assert.match(leftOut.data, /include = \["data"\]/);
  assert.ok(inputs.includes(resolve('.git/index')));
  process.env.MANES_INCLUDED = [resolve('data'), resolve(write('.env'))].join('\n');
  assert.deepEqual(Object.keys(packing([]).files), ['data/a.md', 'data/blå.md']);
});

test('a native program gets its modules, and neither the content nor the name of a stray file', (t) => {
  const { mock } = t.mock.method(console, 'log', () => {});
  const main = resolve(write('src/agent.js'));
  const packed = () => projectFiles(main, trackedFiles([main]));
  for (const path of ['prompts/a.md', 'src/bob.csv', 'data/bob.csv']) write(path);
  assert.deepEqual(Object.keys(packed().files), ['src/agent.js']);
  assert.match(mock.calls[0].arguments[0], /^data\/ is left out.*host = "data".*include = /);
  write('.gitignore', '*.csv');
  symlinkSync('data/bob.csv', 'link');
  track();
  process.env.MANES_INCLUDED = resolve(dirname(write('listed/a.csv')));
  const { files, ...rest } = packed();
  const wanted = ['.gitignore', 'listed/a.csv', 'prompts/a.md', 'src/agent.js'];
  assert.deepEqual(Object.keys(files).sort(), wanted);
  assert.doesNotMatch(JSON.stringify(rest), /bob/);
});

test('a computed import takes no untracked data', () => {
  const main = write('agent.js', "import './a.json'; import(`./users/${name}.json`);");
  checkImportedData([main, write('a.json')]);
  const modules = [main, write('users/bob.json')];
  assert.throws(() => checkImportedData(modules), /would store users\/bob\.json/);
  track();
  checkImportedData(modules);
});

test('the paths of the host are neither data nor modules', () => {
  const paths = [write('bank.txt'), write('inbox/a.json'), write('inbox2/a.json')];
  symlinkSync('inbox', 'link');
  process.env.MANES_PRIVATE_PATHS = ['bank.txt', 'link', 'missing']
    .map((path) => `${resolve(path)}\n`)
    .join('');
  assert.deepEqual(Object.keys(naming(paths).files), ['inbox2/a.json']);
  assert.throws(() => checkModule('inbox/a.json', 'agent.js'), /inbox\/a\.json cannot be a part/);
  assert.doesNotThrow(() => checkModule('inbox/a.json', 'inbox/agent.js'));
});

test('a module may have a placeholder, but no key', () => {
  const check = (text) => () =>
    checkModule(write('local.js', `\nconst key = '${text}';`), 'agent.js');
  for (const key of EXAMPLES.keys.map((parts) => parts.join(''))) {
    assert.throws(
      check(key),
      ({ message }) => message.startsWith('local.js:2 seems') && !message.includes(key),
    );
  }
  for (const parts of EXAMPLES.not_keys) assert.doesNotThrow(check(parts.join('')));
});

test('a suspicion leaves out a data file', () => {
  for (const [name, text, isSuspect] of EXAMPLES.data_files)
    assert.equal(mayHaveSecrets(name, text), isSuspect, `${name}: ${text}`);
});

test('a listing finds the named file in each subfolder, and the rest is noted without names', () => {
  const skills = [write('src/a/SKILL.md'), write('src/b/SKILL.md')];
  for (const path of ['src/agent.js', 'src/b/notes.md', 'other/SKILL.md', 'run.log']) write(path);
  assert.deepEqual(naming(['SKILL.md']).files, {});
  const { files, omitted } = naming(['SKILL.md'], 'readdirSync(here);');
  assert.deepEqual(Object.keys(files), skills);
  assert.deepEqual(omitted, {
    '.': [digestOfName('other')],
    src: [],
    'src/a': [],
    'src/b': [digestOfName('notes.md')],
  });
});
