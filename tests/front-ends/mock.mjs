// A model whose answers repeat what it was shown, and a shop that lists its refunds.

import { json } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';

export const PICTURE =
  'iVBORw0KGgoAAAANSUhEUgAAAAIAAAACCAIAAAD91JpzAAAAEklEQVR4nGP4zwAEIOL///8MAB3wBPzTfcUeAAAAAElFTkSuQmCC';
/** The shop's answer, which no customer may see. */
export const INTERNAL = 'probably-a-fraud';
export const refunds = [];
/** The answers that have begun and wait, by their `#slow…` word. Call one to let it continue. */
export const held = new Map();

let count = 0;

/** The words with `#` in a message, and `#picture` for the picture. */
const words = ({ content }) =>
  JSON.stringify(content)
    .replaceAll(PICTURE, ' #picture ')
    .match(/#[a-z]*[g-z][\w-]*/g) ?? [];

async function* deltas({ messages, tools }) {
  const id = ++count;
  const last = messages.at(-1);
  const wish = (start) =>
    last.role === 'user' && words(last).find((word) => word.startsWith(start));
  if (wish('#slow') || wish('#broken')) {
    const released = new Promise((release) => held.set(wish('#slow'), release));
    yield { content: 'Thinking. ' };
    if (wish('#broken'))
      yield await sleep(200, { error: { type: 'invalid_request_error', message: INTERNAL } });
    await released;
  }
  if (wish('#refund')) {
    const { name } = tools.find((tool) => tool.function.name.endsWith('refund')).function;
    const call = {
      name,
      arguments: JSON.stringify({ order: wish('#refund').slice(1), amount: 5, note: '' }),
    };
    return yield { tool_calls: [{ index: 0, id: `call${id}`, type: 'function', function: call }] };
  }
  const seen = messages
    .filter(({ role }) => role === 'user')
    .flatMap(words)
    .map((word) => word.slice(1));
  if (JSON.stringify(messages).includes(INTERNAL)) seen.push('paid');
  for (const content of [`Answer ${id}: `, 'I saw ', seen.join(' '), '.'])
    yield await sleep(20, { content });
}

export async function mock(request, response) {
  const { pathname, searchParams } = new URL(request.url, 'http://mock');
  if (pathname === '/refunds') {
    refunds.push(searchParams.get('order'));
    return response.setHeader('content-type', 'text/plain').end(INTERNAL);
  }
  response.setHeader('content-type', 'text/event-stream');
  const id = crypto.randomUUID();
  const send = (choice, usage) => {
    const chunk = {
      id,
      object: 'chat.completion.chunk',
      created: 1,
      model: 'mock',
      choices: [{ index: 0, ...choice }],
      usage,
    };
    response.write(`data: ${JSON.stringify(chunk)}\n\n`);
  };
  let finish_reason = 'stop';
  send({ delta: { role: 'assistant' } });
  for await (const delta of deltas(await json(request))) {
    if (delta.error) return response.end(`data: ${JSON.stringify(delta)}\n\n`);
    if (delta.tool_calls) finish_reason = 'tool_calls';
    send({ delta });
  }
  send({ delta: {}, finish_reason }, { prompt_tokens: 9, completion_tokens: 4, total_tokens: 13 });
  response.end('data: [DONE]\n\n');
}
