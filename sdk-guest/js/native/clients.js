// Gives the clients of `node:http`, `node:http2` and undici a server in memory, which passes their requests on.

import http from 'node:http';
import http2 from 'node:http2';
import { buffer } from 'node:stream/consumers';
import { addressOf, connectTo, redirectClients } from '../outside/sockets.js';
import { HOST_HEADERS } from '../program/web/redirects.js';
import { send } from './send.js';
import { headersOf, isDirect } from './servers.js';
import { wrap } from './wrap.js';

/** @type {(origin: string, request: any, response: any) => Promise<void>} */
async function pass(origin, request, response) {
  const closing = new AbortController();
  response.on('close', () => closing.abort());
  const outgoing = {
    method: request.method,
    // A request to a proxy has the whole address.
    url: request.url.startsWith('/') ? origin + request.url : request.url,
    headers: headersOf(request),
    body: await buffer(request),
  };
  const { status, headers, body } = await send(outgoing, closing.signal);
  Object.assign(response, { statusCode: status, sendDate: false, shouldKeepAlive: false });
  for (const [name, value] of headers) {
    if (!HOST_HEADERS.includes(name) || (name === 'content-length' && request.method === 'HEAD'))
      response.setHeader(name, name === 'set-cookie' ? headers.getSetCookie() : value);
  }
  if (!(body instanceof ReadableStream)) return response.end(body ?? '');
  for await (const piece of body) response.write(piece);
  response.end();
}

/** @param {URL} address */
function socketTo({ origin }) {
  const server = http.createServer({ requireHostHeader: false }, (request, response) =>
    pass(origin, request, response).catch((error) => void socket.destroy(error)),
  );
  const socket = connectTo(server);
  return socket;
}

/** @param {URL} address */
const http2SocketTo = ({ origin }) =>
  connectTo(
    http2.createServer((request, response) =>
      pass(origin, request, response).catch((error) => response.destroy(error)),
    ),
  );

export function hookClients() {
  redirectClients((address, { headers }) => {
    const isUpgrade = Object.keys(headers ?? {}).some((name) => /^upgrade$/i.test(name));
    return isUpgrade || isDirect(address) ? undefined : socketTo(address);
  });
  // The client of Bedrock uses HTTP/2. That of gRPC brings its own socket.
  wrap(http2, 'connect', (real, [target, ...rest]) => {
    const options = rest.find((part) => typeof part === 'object');
    if (options?.createConnection || isDirect(new URL(target))) return real(target, ...rest);
    const createConnection = () => http2SocketTo(new URL(target));
    return real(
      target,
      { ...options, createConnection },
      rest.find((part) => typeof part === 'function'),
    );
  });
}

/** @param {(options: any) => Function} build The function with which undici makes its connectors. */
export const hookedConnectors = (build) => (/** @type {any} */ options) => {
  const direct = build(options);
  return (/** @type {any} */ target, /** @type {Function} */ done) => {
    const address = addressOf(target.protocol, target);
    if (options?.socketPath || isDirect(address)) return direct(target, done);
    process.nextTick(done, null, socketTo(address));
  };
};
