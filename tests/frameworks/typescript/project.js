// A temporary project with one program, for the tests in this folder. They need the libraries that `run.py`
// installs. MANES_BINARY names another binary.

import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';

const target = fileURLToPath(new URL('../../../target', import.meta.url));
const binary = resolve(process.env.MANES_BINARY ?? join(target, 'debug/manes'));
const env = {
  ...process.env,
  MANES_HOME: resolve(process.env.MANES_HOME ?? join(target, 'languages')),
};

export const folder = mkdtempSync(join(target, 'frameworks/typescript/project-'));
process.on('exit', () => rmSync(folder, { recursive: true }));

const git = (...words) => spawnSync('git', words, { cwd: folder });
git('init', '--quiet');

/** Returns the folder that `manes setup js` has installed. */
export function toolchain() {
  const tools = join(env.MANES_HOME, 'tools');
  return join(
    tools,
    readdirSync(tools).find((name) => name.startsWith('componentize-qjs')),
  );
}

export function write(files) {
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(folder, path)), { recursive: true });
    writeFileSync(join(folder, path), text);
  }
}

/** Replaces the program. The host has the variables GRANTED and HIDDEN. */
export function program(
  code,
  { source = 'agent.ts', name = 'answer', grants = '', type = 'module', models = ['default'] } = {},
) {
  write({
    [source]: code,
    'package.json': JSON.stringify({ type }),
    'model.toml': '[[reply]]\ntext = "Sunny."',
    'manes.toml': `[model.default]
      uses = "script:model.toml"
      [agent.sample]
      source = "${source}"
      function = ${JSON.stringify(name)}
      subscribe = ["ask"]
      models = ${JSON.stringify(models)}
      env = ["GRANTED"]
      ${grants}`,
  });
}

/** A program gets only the files that Git tracks, so this adds all of them first. */
export function manes(...command) {
  git('add', '--', '.', ':!.manes', ':!node_modules');
  return spawnSync(binary, command, {
    cwd: folder,
    env: { ...env, GRANTED: 'yes', HIDDEN: 'no' },
    encoding: 'utf8',
  });
}

/** Returns the output of a command that must succeed. */
export function output(...command) {
  const { status, stdout, stderr } = manes(...command);
  assert.equal(status, 0, stdout + stderr);
  return stdout.trimEnd();
}

export const ask = (data = {}, ...options) =>
  output('run', 'ask', JSON.stringify(data), ...options);

/** Returns the messages of a command that must fail. */
export function failure(...command) {
  const { status, stdout, stderr } = manes(...command);
  assert.notEqual(status, 0, stdout + stderr);
  return stdout + stderr;
}
