// The servers that the program runs itself. Hooked clients reach them even where the process can have no socket.

import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import http from 'node:http';
import https from 'node:https';
import net from 'node:net';
import { Readable } from 'node:stream';
import { bypassesHost, connectTo, portOf } from '../outside/sockets.js';
import { Response as Answer } from './layer/messages.js';
import { moment, reach } from './moments.js';
import { wrap } from './wrap.js';

const LOOPBACK = /^(localhost|127(\.\d+){3}|0\.0\.0\.0|\[?::1?\]?)$/;
/** The port that the first server without a socket reports, if it has asked for any port. */
const ANY_PORT = 49152;

/** @type {Set<net.Server>} */
const servers = new Set();
/** @type {Map<number, net.Server>} The servers without a socket, by their ports. */
const inMemory = new Map();
/** @type {number[] | undefined} The ports that were open before the first subprocess. They belong to the host. */
let foreign;

/** @type {(server: unknown) => boolean} */
export const isWebServer = (server) =>
  server instanceof http.Server || server instanceof https.Server;

export const webServers = () => [...servers].filter(isWebServer);

function listeningPorts() {
  return ['tcp', 'tcp6'].flatMap((table) => {
    try {
      const rows = readFileSync(`/proc/net/${table}`, 'utf8').matchAll(/:(\w{4}) \w+:0000 0A /g);
      return [...rows].map(([, port]) => parseInt(port, 16));
    } catch {
      return [];
    }
  });
}

/** Call it before a subprocess starts, which may be a server. */
export function noteForeignPorts() {
  foreign ??= listeningPorts();
}

/** @type {(host: string, port: number) => boolean} Whether the program or a subprocess has a socket there. */
export function isOwnAddress(host, port) {
  if (!LOOPBACK.test(host) || inMemory.has(port)) return false;
  if ([...servers].some((server) => /** @type {any} */ (server.address())?.port === port))
    return true;
  return foreign !== undefined && !foreign.includes(port) && listeningPorts().includes(port);
}

/** @type {(url: URL) => boolean} Whether a client uses a real socket for this address. */
export const isDirect = (url) => bypassesHost(url) || isOwnAddress(url.hostname, portOf(url));

/** @type {(url: URL) => net.Server | undefined} */
export const serverAt = (url) =>
  LOOPBACK.test(url.hostname) ? inMemory.get(portOf(url)) : undefined;

export function hookServers() {
  wrap(net.Server.prototype, 'listen', (listen, given, server) => {
    const port = Number(given[0]?.port ?? given[0]) || ANY_PORT + inMemory.size;
    server.once('listening', () => servers.add(server)).once('close', () => servers.delete(server));
    if (isWebServer(server)) {
      // A request comes after the work that has set the server up.
      const ready = moment;
      server.prependListener('request', () => reach(ready));
      wrap(server, 'emit', (emit, [name, ...values]) => {
        if (name !== 'error' || !/^(listen|bind|getaddrinfo)$/.test(values[0]?.syscall))
          return emit(name, ...values);
        inMemory.set(port, server);
        server.address = () => ({ address: '127.0.0.1', family: 'IPv4', port });
        return emit('listening');
      });
    }
    // Nobody else can connect, so a server alone is no reason to go on.
    return listen(...given).unref();
  });
}

/** @param {{ rawHeaders: string[] }} message */
export function headersOf({ rawHeaders }) {
  const headers = new Headers();
  for (let at = 0; at < rawHeaders.length; at += 2)
    if (!rawHeaders[at].startsWith(':')) headers.append(rawHeaders[at], rawHeaders[at + 1]);
  return headers;
}

/** @type {(server: net.Server, request: import('./send.js').Outgoing, signal?: AbortSignal) => Promise<Answer>} */
export async function askServer(server, { method, url, headers, body }, signal) {
  const { host, pathname, search } = new URL(url);
  const request = new http.ClientRequest({
    method,
    path: pathname + search,
    headers: { host, ...Object.fromEntries(headers) },
    signal,
    createConnection: () => connectTo(server),
  });
  // A later error also reaches the body.
  const [response] = await once(request.on('error', () => {}).end(body), 'response');
  const content = /** @type {any} */ (Readable.toWeb(response));
  return new Answer(content, { status: response.statusCode, headers: headersOf(response) });
}
