// Runs the last native build without a host, so that a test decides what each request gets, and in which order.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { createInterface } from 'node:readline';
import { folder } from './project.js';

export const START = Date.UTC(2030, 0, 1);

export const built = (project = '') =>
  JSON.parse(
    readFileSync(join(folder, project, '.manes/build/sample/interpreter.program'), 'utf8'),
  );

/** Returns the answer to `http.send`. */
export const page = (body, headers = [], status = 200) => ({
  result: { Ok: { status, headers, body: { base64: Buffer.from(body).toString('base64') } } },
});

function unpack(files, root) {
  for (const [path, { text, base64 }] of Object.entries(files)) {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), text ?? Buffer.from(base64, 'base64'));
  }
}

/** `answer` gets the first argument and the name of each call, and returns one line or several. */
export async function turn({ text = 'hi', settings = {}, seed = '01', answer, project } = {}) {
  const { command, code, files } = built(project);
  const root = mkdtempSync(join(tmpdir(), 'native-'));
  unpack(code, join(root, 'code'));
  unpack(files, join(root, 'app'));
  const words = command.slice(1).map((word) => word.replace('{code}', join(root, 'code')));
  const child = spawn(process.execPath, words, {
    cwd: join(root, 'app'),
    env: { PATH: process.env.PATH, MANES_CHANNEL: '3' },
    stdio: ['ignore', 'inherit', 'inherit', 'pipe'],
  });
  const channel = child.stdio[3];
  const send = (line) => channel.write(`${JSON.stringify(line)}\n`);
  const ids = { id: 'e', topic: 'ask', source: 's', flow: 'f', cause: null, time: '' };
  const event = { ...ids, content_type: 'text/plain', data: { Text: text }, extensions: [] };
  const config = { 'manes.program': JSON.stringify(settings) };
  send({ event, attempt: 1, seed, time: START, env: {}, config, real_random: false });

  const seen = { requests: [], warnings: '' };
  const lines = createInterface(channel).on('error', () => {});
  lines.on('line', async (line) => {
    const { id, call, args, log, end } = JSON.parse(line);
    if (log?.[0] === 'Warn') seen.warnings += `${log[1]}\n`;
    if (end) seen.result = end.Ok ? end.Ok[0]?.data.Text : `failed: ${end.Err.Reject}`;
    if (!call) return;
    seen.requests.push(args[0]);
    for (const part of [await answer(args[0], call)].flat()) send({ id, ...part });
  });
  await once(child, 'close');
  rmSync(root, { recursive: true });
  return seen;
}
