// Requests to models in the format of a provider. A component imports `manes:calls/relay-calls` only if its
// author uses this module.

import * as host from '#relay';
import { call } from './errors.js';
import { brief } from './shape.js';
import { resultOf } from './started.js';

/** @typedef {Parameters<typeof import('./relay.js').send>} Given */

/** @param {Given} given */
export const send = (...given) => JSON.parse(call(host.finish, start(false, ...given)));

/** @param {Given} given */
export const sendAsync = async (...given) =>
  JSON.parse(await resultOf(start(false, ...given), host.finish));

/** @param {Given} given */
export function* stream(...given) {
  const id = start(true, ...given);
  let piece;
  try {
    while ((piece = host.read(id)) != null) yield* eventsOf(piece);
  } finally {
    if (piece != null) host.cancel(id);
  }
  yield* eventsOf(call(host.finish, id));
}

/** @type {(isStreamed: boolean, ...given: Given) => ReturnType<typeof host.start>} */
function start(isStreamed, format, body, { betas = [] } = {}) {
  if (typeof body !== 'object' || !body || Array.isArray(body)) {
    throw new TypeError(`the body must be an object, not ${brief(body)}`);
  }
  if (body.stream && !isStreamed)
    throw new TypeError('for a streamed answer, call `stream` of manes/relay');
  const model = body.model ?? 'default';
  const text = JSON.stringify({ ...body, model, stream: isStreamed || undefined });
  return host.start({ model, format, betas: betas.join(','), body: text });
}

/** @param {string} text Whole server-sent events. */
function* eventsOf(text) {
  for (const event of text.split(/\r?\n\r?\n/)) {
    const lines = event.split('\n').filter((line) => line.startsWith('data:'));
    const data = lines.map((line) => line.slice('data:'.length).trim()).join('\n');
    if (data && data !== '[DONE]') yield JSON.parse(data);
  }
}
