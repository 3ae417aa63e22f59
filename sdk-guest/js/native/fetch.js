// `fetch`, with the classes of Node and the requests of the host.

import { STATUS_CODES } from 'node:http';
import { brotliDecompressSync, inflateRawSync, unzipSync } from 'node:zlib';
import { redirected, REDIRECTS, REDIRECTS_MAX, WITHOUT_BODY } from '../program/web/redirects.js';
import { send, sendBlocking } from './send.js';
import { isDirect } from './servers.js';
import { wrap } from './wrap.js';

/**
 * @typedef {import('./send.js').Outgoing} Outgoing
 * @typedef {import('./layer/messages.js').Response} Answer
 * @typedef {Answer & { url: string, redirected: boolean }} Final
 */

/** @type {Record<string, (bytes: Uint8Array) => Uint8Array>} */
const DECODERS = {
  br: brotliDecompressSync,
  deflate: (bytes) => ((bytes[0] & 0x0f) === 8 ? unzipSync : inflateRawSync)(bytes),
  gzip: unzipSync,
  'x-gzip': unzipSync,
};

/** @param {Answer} answer */
function decoded({ body, headers }) {
  const names = headers.get('content-encoding')?.toLowerCase().split(/ *, */) ?? [];
  if (!(body instanceof Uint8Array) || body.length === 0) return body;
  return names.reduceRight((bytes, name) => DECODERS[name]?.(bytes) ?? bytes, body);
}

/** @type {(request: Outgoing, redirect: string) => Generator<Outgoing, Final, Answer>} Yields the request for each address. */
function* following(request, redirect) {
  if (!request.headers.has('accept')) request.headers.set('accept', '*/*');
  if (!request.headers.has('user-agent')) request.headers.set('user-agent', 'node');
  for (let count = 0; count <= REDIRECTS_MAX; count += 1) {
    const [url] = request.url.split('#');
    const answer = yield { ...request, url };
    const location = REDIRECTS.includes(answer.status) && answer.headers.get('location');
    if (!location || redirect === 'manual')
      return { ...answer, body: decoded(answer), url, redirected: count > 0 };
    if (redirect === 'error') throw new TypeError(`fetch failed: ${url} redirects to ${location}`);
    const last = { ...request, headers: [...request.headers] };
    const next = /** @type {any} */ (redirected(last, answer.status, new URL(location, url)));
    request = { ...next, headers: new Headers(next.headers), body: Buffer.from(next.body) };
  }
  throw new TypeError(`fetch failed: ${request.url} redirects more than ${REDIRECTS_MAX} times`);
}

/** @type {(request: Outgoing, redirect: string) => Final} */
export function fetchBlocking(request, redirect) {
  const steps = following(request, redirect);
  let step = steps.next();
  while (!step.done) step = steps.next(sendBlocking(step.value));
  return step.value;
}

/** @type {(request: Request) => Promise<Outgoing>} */
export const outgoingOf = async (request) => ({
  method: request.method,
  url: request.url,
  headers: new Headers(request.headers),
  body: Buffer.from(await request.arrayBuffer()),
});

/** @type {(answer: Answer) => Response} */
export function responseOf({ body, status, headers }) {
  const content = /** @type {any} */ (WITHOUT_BODY.includes(status) ? null : body);
  // A server can send a status that the constructor refuses.
  const options = { status: Math.min(status, 599), statusText: STATUS_CODES[status], headers };
  return new Response(content, options);
}

/** @type {(response: Response, final: Final) => Response} Adds what only `fetch` can set. */
const completed = (response, final) =>
  Object.defineProperties(response, {
    url: { value: final.url, configurable: true },
    status: { value: final.status, configurable: true },
    redirected: { value: final.redirected, configurable: true },
    clone: {
      value: () => completed(Response.prototype.clone.call(response), final),
      writable: true,
    },
  });

export function hookFetch() {
  wrap(globalThis, 'fetch', async (direct, [target, options]) => {
    if (isDirect(new URL(target?.url ?? target))) return direct(target, options);
    const request = new globalThis.Request(target, options);
    const steps = following(await outgoingOf(request), request.redirect);
    // The request's own signal stops following the caller's once the request is garbage.
    const signal = options?.signal instanceof AbortSignal ? options.signal : request.signal;
    let step = steps.next();
    while (!step.done) step = steps.next(await send(step.value, signal));
    return completed(responseOf(step.value), step.value);
  });
}
