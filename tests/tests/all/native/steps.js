// Carries out the steps in its event, and returns their results. `steps.py` does the same.

import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { connect } from 'node:net';

const VERSION = 'first';
const seen = [];

async function refund(amount) {
  return `refunded ${amount}`;
}

async function shell(command) {
  const { error, stdout } = spawnSync('sh', ['-c', `exec 2>&1; ${command}`]);
  if (error) throw error;
  return stdout.toString().trim();
}

async function post(url, data) {
  const answer = await fetch(url, { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify(data) });
  if (!answer.ok) throw new Error(`status ${answer.status}`);
  return answer.text();
}

async function ask(results) {
  const body = { model: 'm', stream: true, messages: [{ role: 'user', content: JSON.stringify(results) }] };
  const lines = (await post('https://api.openai.com/v1/chat/completions', body)).split('\n');
  const choices = lines.filter((line) => line.startsWith('data: {')).flatMap((line) => JSON.parse(line.slice(6)).choices);
  return choices.map(({ delta }) => delta.content ?? '').join('');
}

async function dispatch(url) {
  const tools = [{ type: 'function', function: { name: 'pay_out', parameters: { type: 'object' } } }];
  const messages = [{ role: 'user', content: 'Pay.' }];
  for (;;) {
    const lines = (await post('https://api.openai.com/v1/chat/completions', { model: 'm', stream: true, messages, tools })).split('\n');
    const deltas = lines.filter((line) => line.startsWith('data: {')).map((line) => JSON.parse(line.slice(6)).choices[0].delta);
    const calls = deltas.flatMap((delta) => delta.tool_calls ?? []);
    if (calls.length === 0) return deltas.map((delta) => delta.content ?? '').join('');
    messages.push({ role: 'assistant', tool_calls: calls });
    for (const call of calls) {
      const content = `paid ${await post(url, JSON.parse(call.function.arguments))} at ${await shell('date +%N')}`;
      messages.push({ role: 'tool', tool_call_id: call.id, content });
    }
  }
}

async function tcp(address) {
  const [host, port] = address.split(':');
  const stream = connect(Number(port), host);
  stream.write('GET /direct HTTP/1.1\r\nhost: direct\r\n\r\n');
  let text = '';
  for await (const data of stream) if ((text += data).length >= 12) break;
  return text.slice(0, 12);
}

export async function main(data) {
  const results = [];
  const steps = {
    ask: () => ask(results),
    crash: () => process.kill(process.pid, 'SIGKILL'),
    dispatch,
    env: (name) => process.env[name],
    keep: (item) => seen.push(item) && [...seen],
    now: () => new Date().toISOString(),
    parallel: (url) => Promise.all([0, 1, 2].map(async (n) => post(url, [await post(url, n), crypto.randomUUID()]))),
    post: (url) => post(url, results),
    random: () => [Math.random(), crypto.randomUUID()],
    read: (path) => readFileSync(path, 'utf8'),
    refund,
    sh: shell,
    tcp,
    version: () => VERSION,
  };
  for (const [name, ...given] of data.steps) {
    try {
      results.push(await steps[name](...given));
    } catch (error) {
      results.push(`caught: ${error.message}`);
    }
  }
  return { results };
}
