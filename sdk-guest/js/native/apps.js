// Makes a handler for `route` of the web apps that expect Node's own requests.

import http from 'node:http';
import { Reject } from '../errors.js';
import { isScript, program } from '../program/source.js';
import { whenQuiet } from './background.js';
import { outgoingOf, responseOf } from './fetch.js';
import { askServer, isWebServer, webServers } from './servers.js';

/** A handler of Next.js has two parameters too, but its second one is no response. */
const TAKES_RESPONSE = /^[^(]*\([^,()]*,\s*_?(res|resp|response)\d*\s*[,)]/;

const listens = () => webServers().length > 0;

/** @type {(app: any) => Promise<import('node:net').Server[]>} */
async function serversOf(app) {
  if (isScript()) {
    await whenQuiet(listens, Infinity);
    if (listens()) return webServers();
    throw new Reject(
      `${program.source} has started no HTTP server, as \`route\` requires; let \`function\` name its app or handler`,
    );
  }
  const isFastify = app?.ready && app.server;
  const isKoa = app?.callback && app.middleware;
  const isListener = typeof app === 'function' && (app.handle || TAKES_RESPONSE.test(String(app)));
  if (!isFastify && !isKoa && !isListener && !isWebServer(app)) return [];
  // Many apps connect to something or add their routes before they listen.
  await whenQuiet(listens);
  if (isFastify) await app.ready();
  if (isFastify || isWebServer(app)) return [app.server ?? app];
  return [http.createServer(isKoa ? app.callback() : app)];
}

/** @param {any} entry It stays as it is if it already takes a `Request`. For a script, it is the exports. */
export async function handlerOf(entry) {
  if (isScript() && entry?.default?.fetch) return entry.default;
  const servers = await serversOf(entry);
  if (servers.length === 0) return entry;
  return async (/** @type {Request} */ request) => {
    const outgoing = await outgoingOf(request);
    // A script may have a second server, as for its metrics.
    for (const server of servers) {
      const answer = await askServer(server, outgoing);
      if (answer.status !== 404 || server === servers.at(-1)) return responseOf(answer);
    }
  };
}
