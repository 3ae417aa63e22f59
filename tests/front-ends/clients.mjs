// Conversations through libraries without a page. They have the same methods as those of browser.mjs.

import { createInterface } from 'node:readline';
import { PICTURE } from './mock.mjs';
import { chatToken, here, library, start, url } from './site.mjs';

const { streamText } = await library('ai');
const { createOpenAI } = await library('@ai-sdk/openai');
const PICTURE_URL = `data:image/png;base64,${PICTURE}`;

const child = start(
  here('../../target/clients/bin/python'),
  [here('clients.py')],
  ['pipe', 'pipe', 'inherit'],
);
const lines = createInterface(child.stdout)[Symbol.asyncIterator]();

export async function python(name, given) {
  child.stdin.write(`${JSON.stringify([name, { url, ...given }])}\n`);
  const { result, error } = JSON.parse((await lines.next()).value);
  if (error) throw new Error(error);
  return result;
}

/** `ask` gets the new `content` after the `earlier` messages, or after the `place` of the last answer. */
function conversation(withPicture, ask, retrieve) {
  const turns = [];
  async function send(text, { picture, stop } = {}) {
    const content = picture ? withPicture(text) : text;
    const earlier = turns.flatMap((turn) => [
      { role: 'user', content: turn.content },
      { role: 'assistant', content: turn.text },
    ]);
    turns.push({ content, ...(await ask({ content, earlier, place: turns.at(-1)?.place, stop })) });
    return turns.at(-1).text;
  }
  return {
    send,
    edit: (text) => turns.pop() && send(text),
    regenerate: () => send(turns.pop().content),
    reload: retrieve && (async () => (await retrieve(turns.at(-1).place)).text),
  };
}

const chatParts = (text) => [
  { type: 'text', text },
  { type: 'image_url', image_url: { url: PICTURE_URL, detail: 'auto' } },
];
const responseParts = (text) => [
  { type: 'input_text', text },
  { type: 'input_image', image_url: PICTURE_URL },
];

/** A server that shares one token among its users. `shape` returns its request. */
const chat = (shape) => async (user) => {
  const token = await chatToken('*');
  const headers = {
    'Manes-User': user,
    'Manes-Thread': crypto.randomUUID(),
    'Manes-History': 'whole',
  };
  return conversation(chatParts, ({ content, earlier, stop }) =>
    python('chat', { token, headers, stop, body: shape(earlier, { role: 'user', content }, user) }),
  );
};

const responses = (streams) => async (user) => {
  const token = await chatToken(user);
  return conversation(
    responseParts,
    ({ content, place, stop }) =>
      python('responses', { token, content, place, stop, streams: streams || !!stop }),
    (place) => python('retrieve', { token, place }),
  );
};

export const clients = {
  'openai-chat': chat((earlier, last) => ({ messages: [...earlier, last] })),
  'open-webui': chat((earlier, last) => ({
    messages: [
      {
        role: 'system',
        content: `<context><source id="1">Page ${earlier.length}</source></context>`,
      },
      ...earlier,
      last,
    ],
    tools: [
      {
        type: 'function',
        function: { name: 'get_current_timestamp', parameters: { type: 'object' } },
      },
    ],
  })),
  librechat: chat((earlier, last, user) => ({
    messages: [
      { role: 'system', content: 'Attached document(s):\n```md# "a.txt"\nA receipt\n```' },
      ...earlier,
      last,
    ],
    stream_options: { include_usage: true },
    user,
  })),
  'openai-responses': responses(false),
  'openai-responses-stream': responses(true),

  async 'langgraph-sdk'(user) {
    const [token, thread] = [await chatToken(user), crypto.randomUUID()];
    return conversation(chatParts, ({ content, place, stop }) =>
      python('langgraph', { token, thread, content, place, stop }),
    );
  },

  async vercel(user) {
    const openai = createOpenAI({
      baseURL: url,
      apiKey: await chatToken(user),
      headers: { 'Manes-Thread': crypto.randomUUID(), 'Manes-History': 'whole' },
    });
    const parts = (text) => [
      { type: 'text', text },
      { type: 'file', mediaType: 'image/png', data: PICTURE },
    ];
    return conversation(parts, async ({ content, place = [], stop }) => {
      const [messages, abort] = [[...place, { role: 'user', content }], new AbortController()];
      const result = streamText({
        model: openai('support'),
        messages,
        abortSignal: abort.signal,
        onError() {},
      });
      for await (const { type, error } of result.fullStream) {
        if (type === 'error') throw new Error(JSON.stringify(error));
        if (type === 'text-delta' && stop) abort.abort();
      }
      if (stop) return { text: '', place: messages };
      return { text: await result.text, place: [...messages, ...(await result.response).messages] };
    });
  },
};
