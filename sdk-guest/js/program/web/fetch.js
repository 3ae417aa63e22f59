// `fetch`, on the started calls of the host.

import { answerOfServer } from '#mcp';
import { answerOfModel } from '#models';
import { call } from '../../errors.js';
import { activation } from '../activation.js';
import { http } from '../host.js';
import { abandon, whenEnded } from '../loop.js';
import { isBuilding, needEvent, noteUse } from '../snapshot.js';
import { bytesOf } from './blob.js';
import { Body } from './body.js';
import { decoded } from './encodings.js';
import { Request, Response } from './messages.js';
import {
  HOST_HEADERS,
  redirected,
  REDIRECTS,
  REDIRECTS_MAX,
  without,
  WITHOUT_BODY,
} from './redirects.js';

/** @param {ConstructorParameters<typeof Request>} given */
export async function fetch(...given) {
  if (isBuilding()) {
    noteUse('the network');
    throw new TypeError('fetch failed: the build has no network');
  }
  needEvent('sends a request');
  const request = new Request(...given);
  const content = await Body.take(request);
  request.signal.throwIfAborted();
  if (request.url.startsWith('data:')) return dataResponse(request.url);
  activation.hasActed = true;
  const answer = answerOfModel(request, content) ?? answerOfServer(request, content);
  if (answer) return Object.assign(await answer, { url: request.url });
  return follow(request, bytesOf(content));
}

/**
 * Sends a request, and follows redirects. The host checks each address against the grants.
 *
 * @param {Request} request
 * @param {Uint8Array} content
 */
async function follow({ method, url, headers, redirect, signal }, content) {
  if (!headers.has('accept')) headers.set('accept', '*/*');
  if (!headers.has('user-agent')) headers.set('user-agent', 'manes');
  let outgoing = {
    method,
    url: url.split('#')[0],
    headers: without([...headers], HOST_HEADERS),
    body: content,
  };
  for (let count = 0; count <= REDIRECTS_MAX; count += 1) {
    const { status, body, ...rest } = await send(outgoing, signal);
    const response = new Response(
      WITHOUT_BODY.includes(status) || method === 'HEAD' ? null : decoded(body, rest.headers),
      rest,
    );
    const location = REDIRECTS.includes(status) && response.headers.get('location');
    if (!location || redirect === 'manual') {
      return Object.assign(response, {
        status,
        type: 'basic',
        url: outgoing.url,
        redirected: count > 0,
      });
    }
    if (redirect === 'error') throw new TypeError(`fetch failed: ${url} redirects to ${location}`);
    outgoing = redirected(outgoing, status, new URL(location, outgoing.url));
  }
  throw new TypeError(`fetch failed: ${url} redirects more than ${REDIRECTS_MAX} times`);
}

/**
 * @param {import('./redirects.js').Outgoing} request
 * @param {Request['signal']} signal
 * @returns {Promise<{ status: number, headers: string[][], body: Uint8Array }>}
 */
const send = (request, signal) =>
  new Promise((resolve, reject) => {
    signal.throwIfAborted();
    const id = http.start(request);
    const abort = () => {
      abandon(id);
      reject(signal.reason);
    };
    signal.addEventListener('abort', abort);
    whenEnded(id)
      .then(() => {
        signal.removeEventListener('abort', abort);
        resolve(call(http.finish, id));
      })
      .catch((cause) => reject(new TypeError(`fetch failed: ${cause.message}`, { cause })));
  });

/** @param {string} url */
function dataResponse(url) {
  const [, type, base64, data] = url.match(/^data:([^,]*?)(;base64)?,([^#]*)/i) ?? [];
  if (data === undefined)
    throw new TypeError('fetch failed: a data URL needs a comma before its data');
  const bytes = Buffer.from(unescape(data), base64 ? 'base64' : 'latin1');
  return new Response(bytes, {
    headers: { 'content-type': type || 'text/plain;charset=US-ASCII' },
  });
}
