// `manes:calls/relay-calls` in a test. A stream has ended when it starts, so `finish` returns all of it.

import { starting } from './started.js';
import { mocked } from './state.js';

export { finish } from './started.js';

const send = mocked('manes/relay', 'send');
const stream = mocked('manes/relay', 'stream');

export const start = starting((/** @type {Record<string, string>} */ { format, body }) => {
  const json = JSON.parse(body);
  if (!json.stream) return JSON.stringify(send(format, json));
  return Array.from(stream(format, json), (event) => `data: ${JSON.stringify(event)}\n\n`).join('');
});

/** @type {(id: unknown) => string | null} */
export const read = () => null;

/** @type {(id: unknown) => void} */
export const cancel = () => {};
