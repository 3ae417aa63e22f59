// `manes:http/client` in a test. Mocks use objects for headers, and text or `json` for the body.

import { starting } from './started.js';
import { mocked } from './state.js';

export { finish } from './started.js';

const answer = mocked('manes/http', 'send');

export function send({ headers, body, ...request }) {
  const text = new TextDecoder().decode(body);
  const response = answer({ ...request, headers: Object.fromEntries(headers), body: text });
  const {
    status = 200,
    headers: given = {},
    json,
    body: content = json === undefined ? '' : JSON.stringify(json),
  } = response;
  return {
    status,
    headers: Object.entries(given),
    body: typeof content === 'string' ? new TextEncoder().encode(content) : content,
  };
}

export const start = starting(send);
