// Watches the program's raw connections. A framework may show a refusal only to the model, so each causes a warning.

import { errorMonitor } from 'node:events';
import net from 'node:net';
import { mayConnect } from '../outside/sockets.js';
import { activation, warnOnce } from '../program/activation.js';
import { isOwnAddress } from './servers.js';
import { wrap } from './wrap.js';

/** @type {Set<net.Socket>} */
const sockets = new Set();

/** Returns a number that changes when an open connection is used. */
export const traffic = () =>
  [...sockets].reduce(
    (sum, { bytesRead, bytesWritten }) => sum + bytesRead + (bytesWritten || 0),
    0,
  );

export function watchSockets() {
  wrap(net.Socket.prototype, 'connect', (connect, given, socket) => {
    const [first, second] = given.flat();
    const port = Number(first?.port ?? first);
    const host = (typeof second === 'string' ? second : first?.host) || 'localhost';
    activation.hasActed = true;
    sockets.add(socket.once('close', () => sockets.delete(socket)));
    if (port && !mayConnect(host, port) && !isOwnAddress(host, port)) {
      const warn = () =>
        warnOnce(
          `the program cannot connect to ${host}:${port}; to allow that without a record, ` +
            `add "${host}:${port}" to \`connect\` in \`[agent.NAME.native]\``,
        );
      // The host accepts a connection before it knows whether that carries HTTP.
      socket
        .once(errorMonitor, warn)
        .prependOnceListener('end', () => socket.bytesRead > 0 || warn());
    }
    return connect(...given);
  });
}
