// Connects the clients of `node:http` and `node:https` to servers in memory.

import http from 'node:http';
import https from 'node:https';
import { syncBuiltinESMExports } from 'node:module';
import { Duplex } from 'node:stream';
import { urlToHttpOptions } from 'node:url';

/** @type {(url: URL) => number} */
export const portOf = ({ protocol, port }) => Number(port || (protocol === 'https:' ? 443 : 80));

/** @type {(host: string, port: number) => boolean} Whether the manifest's `connect` has this address. */
export const mayConnect = (host, port) =>
  Boolean(process.env.MANES_CONNECT?.split(',').includes(`${host}:${port}`));

/** @type {(url: URL) => boolean} */
export const bypassesHost = (url) =>
  !url.protocol.startsWith('http') || mayConnect(url.hostname, portOf(url));

/** @type {(protocol: string, options: { hostname?: string, host?: string, port?: unknown }) => URL} */
export function addressOf(protocol, { hostname, host, port }) {
  const name = (hostname || host || 'localhost').replace(/^[\da-f]*:.*:.*/, '[$&]');
  return new URL(`${protocol}//${name}${port ? `:${port}` : ''}`);
}

/** @param {(address: URL, options: any) => Duplex | undefined} socketFor Without a socket, the request uses the network. */
export function redirectClients(socketFor) {
  for (const [protocol, module] of Object.entries({ 'http:': http, 'https:': https })) {
    const direct = module.request;
    /** @type {(...given: any[]) => http.ClientRequest} */
    const request = (...given) => {
      const parts = given.map((part) =>
        typeof part === 'string' || part instanceof URL ? urlToHttpOptions(new URL(part)) : part,
      );
      const options = Object.assign({}, ...parts);
      const socket = !options.socketPath && socketFor(addressOf(protocol, options), options);
      if (!socket) return Reflect.apply(direct, module, given);
      return new http.ClientRequest(
        { ...options, protocol: 'http:', agent: undefined, createConnection: () => socket },
        given.find((part) => typeof part === 'function'),
      );
    };
    Object.assign(module, {
      request,
      get: (/** @type {any[]} */ ...given) => request(...given).end(),
    });
  }
  syncBuiltinESMExports();
}

/** One end of a connection, with the methods of `net.Socket` that clients and servers use. */
class End extends Duplex {
  /** @type {End} */
  peer = this;
  remoteAddress = '127.0.0.1';
  /** @type {NodeJS.Timeout | undefined} */
  #timer;

  /** @type {(bytes: Buffer | null, done: () => void) => void} */
  #pass(bytes, done) {
    process.nextTick(() => {
      this.peer.#timer?.refresh();
      this.peer.push(bytes);
      done();
    });
  }

  _read() {}

  /** @type {Duplex['_write']} */
  _write(bytes, _, done) {
    this.#pass(bytes, done);
  }

  /** @type {Duplex['_final']} */
  _final(done) {
    this.#pass(null, done);
  }

  /** @type {Duplex['_destroy']} */
  _destroy(error, done) {
    this.setTimeout(0).#pass(null, () => done(error));
  }

  /** @type {(ms: number, listener?: () => void) => this} */
  setTimeout(ms, listener) {
    clearTimeout(this.#timer);
    this.#timer = ms > 0 ? setTimeout(() => this.emit('timeout'), ms).unref() : undefined;
    return listener && ms > 0 ? this.once('timeout', listener) : this;
  }

  address = () => ({});
  ref = () => this;
  unref = () => this;
  setKeepAlive = () => this;
  setNoDelay = () => this;
}

/** @type {(server: import('node:events').EventEmitter) => Duplex} Returns the client's socket. */
export function connectTo(server) {
  const [near, far] = [new End({ allowHalfOpen: false }), new End()];
  [near.peer, far.peer] = [far, near];
  server.emit(server instanceof https.Server ? 'secureConnection' : 'connection', far);
  return near;
}
