// Hands the HTTP requests of the process to the guest, except those to the addresses in `connect`.

import { AsyncResource } from 'node:async_hooks';
import http from 'node:http';
import { buffer } from 'node:stream/consumers';
import { bypassesHost, connectTo, redirectClients } from './sockets.js';

/** @typedef {(request: object) => Promise<any>} Ask */

const WITHOUT_BODY = [204, 205, 304];

/** @param {Ask} ask */
export function relayHttp(ask) {
  const direct = fetch;
  globalThis.fetch = async (target, options) =>
    bypassesHost(new URL(target instanceof Request ? target.url : target))
      ? direct(target, options)
      : fetched(ask, new Request(target, options));
  // Packages such as axios do not use `fetch`.
  redirectClients((url) =>
    bypassesHost(url) ? undefined : connection(AsyncResource.bind(ask), url.origin),
  );
}

/** @type {(ask: Ask, request: Request) => Promise<Response>} */
async function fetched(ask, request) {
  const { method, url, headers, redirect, signal } = request;
  const body = Buffer.from(await request.arrayBuffer()).toString('base64');
  signal.throwIfAborted();
  const answer = await ask({ method, url, headers: [...headers], redirect, body });
  signal.throwIfAborted();
  const content = WITHOUT_BODY.includes(answer.status) ? null : Buffer.from(answer.body, 'base64');
  return Object.defineProperty(new Response(content, answer), 'url', { value: answer.url });
}

/** @type {(ask: Ask, origin: string) => import('node:stream').Duplex} Returns a socket to a server in memory. */
function connection(ask, origin) {
  const server = http.createServer(async (request, response) => {
    try {
      const { status, headers, body } = await ask({
        method: request.method,
        url: origin + request.url,
        headers: Object.entries(request.headers),
        redirect: 'manual',
        body: (await buffer(request)).toString('base64'),
      });
      response.writeHead(status, headers.flat()).end(body, 'base64');
    } catch (/** @type {any} */ error) {
      near.destroy(error);
    }
  });
  const near = connectTo(server);
  return near;
}
