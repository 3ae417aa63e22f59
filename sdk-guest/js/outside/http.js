// Hands the HTTP requests of the process to the guest, except those to the addresses in `connect`.

import { AsyncResource } from 'node:async_hooks';
import http from 'node:http';
import https from 'node:https';
import { syncBuiltinESMExports } from 'node:module';
import { Duplex } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { urlToHttpOptions } from 'node:url';

/** @typedef {(request: object) => Promise<any>} Ask */

const WITHOUT_BODY = [204, 205, 304];
const CONNECT = process.env.MANES_CONNECT?.split(',') ?? [];

/** @type {(url: URL) => boolean} */
const isDirect = ({ protocol, hostname, port }) =>
  !protocol.startsWith('http') ||
  CONNECT.includes(`${hostname}:${port || (protocol === 'https:' ? 443 : 80)}`);

/** @param {Ask} ask */
export function relayHttp(ask) {
  const direct = fetch;
  globalThis.fetch = async (target, options) =>
    isDirect(new URL(target instanceof Request ? target.url : target))
      ? direct(target, options)
      : fetched(ask, new Request(target, options));
  relayModule(ask, http, 'http:');
  relayModule(ask, https, 'https:');
  syncBuiltinESMExports();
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

/** @type {(ask: Ask, module: any, protocol: string) => void} Packages such as axios do not use `fetch`. */
function relayModule(ask, module, protocol) {
  const direct = module.request;
  module.request = (/** @type {any[]} */ ...given) => {
    const parts = given.map((part) =>
      typeof part === 'string' || part instanceof URL ? urlToHttpOptions(new URL(part)) : part,
    );
    const options = Object.assign({}, ...parts);
    const host = (options.hostname ?? options.host ?? 'localhost').replace(
      /^[\da-f]*:.*:.*/,
      '[$&]',
    );
    const url = new URL(`${protocol}//${host}${options.port ? `:${options.port}` : ''}`);
    if (options.socketPath || isDirect(url)) return direct(...given);
    const createConnection = () => connection(AsyncResource.bind(ask), url.origin);
    return new http.ClientRequest(
      { ...options, protocol: 'http:', agent: undefined, createConnection },
      given.find((part) => typeof part === 'function'),
    );
  };
  module.get = (/** @type {any[]} */ ...given) => module.request(...given).end();
}

/** @type {(ask: Ask, origin: string) => Duplex} Returns a socket to a server in memory. */
function connection(ask, origin) {
  /** @type {Duplex} */
  const near = socketTo(() => far);
  const far = socketTo(() => near);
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
  server.emit('connection', far);
  return near;
}

/** @type {(peer: () => Duplex) => Duplex} */
function socketTo(peer) {
  /** @type {(bytes: Buffer | null, done: () => void) => void} */
  const pass = (bytes, done) =>
    process.nextTick(() => {
      peer().push(bytes);
      done();
    });
  const socket = new Duplex({
    read() {},
    write: (bytes, _, done) => pass(bytes, done),
    final: (done) => pass(null, done),
  });
  const ignore = () => socket;
  return Object.assign(socket, { setKeepAlive: ignore, setNoDelay: ignore, setTimeout: ignore });
}
