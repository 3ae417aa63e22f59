// Starts the mock, a host and an nginx with default settings, all on loopback.

import assert from 'node:assert/strict';
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import {
  chmodSync,
  copyFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { createServer } from 'node:http';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { mock } from './mock.mjs';

export const here = (path) => fileURLToPath(new URL(path, import.meta.url));
export const library = (name) =>
  import(createRequire(here('../../target/front-ends/')).resolve(name));
export const { GRAPH } = process.env;
export const PATIENCE_MS = 1000 * (process.env.PATIENCE ?? 180);

const scratch = mkdtempSync(join(tmpdir(), 'manes-'));
const cwd = GRAPH ? here(`../../target/frameworks/${GRAPH}/front-ends`) : scratch;
const binary = resolve(process.env.MANES_BINARY ?? here('../../target/debug/manes'));
const env = {
  MANES_LOG: 'error',
  ...process.env,
  MANES_HOME: process.env.MANES_HOME ?? here('../../target/languages'),
  MANES_LEDGER: join(scratch, 'ledger'),
};
const manes = async (...command) =>
  (await promisify(execFile)(binary, command, { cwd, env })).stdout.trim();
const children = [];
process.on('exit', () => children.forEach((child) => child.kill()));
process.on('SIGTERM', () => process.exit(1));

export function start(program, command, stdio = ['ignore', 'ignore', 'inherit']) {
  children.push(spawn(program, command, { cwd, env, stdio }));
  return children.at(-1);
}

export async function close() {
  await Promise.all(
    children.map(
      (child) =>
        child.kill(child.spawnfile === binary ? 'SIGKILL' : 'SIGTERM') && once(child, 'exit'),
    ),
  );
  rmSync(scratch, { recursive: true });
}

export async function until(find, patience = PATIENCE_MS) {
  for (const end = Date.now() + patience; Date.now() < end; await sleep(50)) {
    const found = await find();
    if (found) return found;
  }
  assert.fail(`this never happened: ${find}`);
}

/** Returns the address of a new server. Without a handler, it leaves the address to another process. */
export async function listen(handler) {
  const server = createServer(handler).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const address = `127.0.0.1:${server.unref().address().port}`;
  if (!handler) server.close();
  return address;
}

function agents() {
  if (!GRAPH) return '[role.support]\nprompt = "Help."\ntools = ["shop/refund ask staff"]';
  const [source, libraries, pins] = {
    python: ['graph.py', '.venv', 'requirements.txt'],
    typescript: ['graph.mjs', 'node_modules', 'package.json'],
  }[GRAPH];
  mkdirSync(cwd, { recursive: true });
  copyFileSync(here(source), join(cwd, source));
  copyFileSync(here(`../frameworks/${GRAPH}/${pins}`), join(cwd, pins));
  if (!existsSync(join(cwd, libraries))) symlinkSync(`../${libraries}`, join(cwd, libraries));
  const agent = (name) => `[agent.${name}]
    source = "${source}"
    function = "graph"
    subscribe = ["${name}"]
    models = ["default"]
    memory = ["thread/*"]`;
  return `[chat]\nshow_state = ["steps"]\n${agent('kiosk')}\n${agent('support')}\ntools = ["people/staff"]`;
}

const mocked = await listen(mock);
writeFileSync(
  join(cwd, 'manes.toml'),
  `${agents()}
  [people.staff]
  [openapi.shop]
  spec = "shop.yaml"
  url = "http://${mocked}"
  [model.default]
  uses = "openai/mock"
  url = "http://${mocked}/v1"`,
);
copyFileSync(here('../week/shop.yaml'), join(cwd, 'shop.yaml'));
if (GRAPH) await manes('build');
const staffToken = await manes('token', 'create', 'staff', '--read', '--approve', 'staff');

/** Returns when the host answers at an address. */
const reach = (address, child) =>
  until(() => {
    assert.equal(child.exitCode, null, `${child.spawnfile} has ended`);
    const headers = { authorization: `Bearer ${staffToken}` };
    return fetch(`http://${address}/v1/flows`, { headers }).then(
      ({ ok }) => ok,
      () => false,
    );
  }, 500_000);

const door = await listen();
await reach(door, start(binary, ['up', '--no-dashboard', '--listen', door]));
const proxy = await listen();
const paths = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map(
  (name) => `${name}_temp_path ${name};`,
);
// The workers of nginx run as another user.
chmodSync(scratch, 0o711);
writeFileSync(
  join(scratch, 'nginx.conf'),
  `daemon off; pid nginx.pid; events {}
  http { access_log off; gzip on; ${paths.join(' ')}
    server { listen ${proxy}; location / { proxy_pass http://${door}; } } }`,
);
await reach(proxy, start('/usr/sbin/nginx', ['-p', scratch, '-c', 'nginx.conf', '-e', 'stderr']));

export const url = `http://${proxy}/v1`;

let tokens = 0;
export const chatToken = (user) =>
  manes(
    'token',
    'create',
    `chat${++tokens}`,
    '--chat',
    '--topics',
    'support,kiosk',
    '--users',
    user,
  );

export async function staff(path, body) {
  const headers = { authorization: `Bearer ${staffToken}`, 'content-type': 'application/json' };
  const response = await fetch(url + path, {
    headers,
    ...(body && { method: 'POST', body: JSON.stringify(body) }),
  });
  const text = await response.text();
  assert.ok(response.ok, text);
  return JSON.parse(text || 'null');
}
