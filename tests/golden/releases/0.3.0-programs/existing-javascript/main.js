// A program that knows nothing about Manes. It asks a model with the standard library of Node.

import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';

const prompt = readFileSync('prompt.txt', 'utf8').trim();

function post(content, settings) {
  if (!process.env.OPENAI_API_KEY) throw new Error('the key is missing');
  return fetch(new URL('/v1/chat/completions', 'https://models.invalid'), {
    method: 'POST',
    headers: { authorization: `Bearer ${process.env.OPENAI_API_KEY}`, 'content-type': 'application/json' },
    body: JSON.stringify({ model: 'gpt-5', messages: [{ role: 'user', content }], ...settings }),
  });
}

export async function answer({ name }) {
  const [greeting, count, search] = await Promise.all([
    post(prompt.replace('{name}', name)),
    post('Count to three.', { stream: true }),
    post('Name a city.', { web_search_options: {} }),
  ]);
  const pieces = [];
  for await (const piece of count.body) pieces.push(piece);
  const chunks = Buffer.concat(pieces).toString().match(/\{.*/g);
  return {
    hash: createHash('sha256').update(name).digest('hex').slice(0, 8),
    model: (await greeting.json()).choices[0].message.content,
    stream: chunks.map((chunk) => JSON.parse(chunk).choices[0]?.delta.content ?? '').join(''),
    search: search.status,
    timer: await sleep(1, 'awake'),
  };
}
