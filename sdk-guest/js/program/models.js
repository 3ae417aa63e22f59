// Answers the requests of the providers' SDKs with the models of the host.

import { call, CallError } from '../errors.js';
import { warnOnce } from './activation.js';
import { relay } from './host.js';
import { rememberAnswer } from './items.js';
import { hasGrantedKey, withholdPlaceholder } from './keys.js';
import { abandon, unwatch, watch } from './loop.js';
import * as dispatched from './own/dispatched.js';
import * as routes from './routes.js';
import { bytesOf } from './web/blob.js';
import { Response } from './web/messages.js';

/** @typedef {import('./web/messages.js').Request} Request */

/** @type {Record<string, number>} */
const STATUS = { invalid: 400, budget: 402, denied: 403, malformed: 502, unavailable: 503 };

/** @type {CallError[]} The errors of this activation that a later attempt may not have. */
export const outages = [];

/**
 * Answers a request for a model, and one that must not leave the sandbox.
 *
 * @param {Request} request
 * @param {string | Uint8Array} content
 * @param {typeof askModel} [ask]
 * @returns {Promise<Response> | Response | undefined}
 */
export function answerOfModel(request, content, ask = askModel) {
  const { method, url, headers } = request;
  const route =
    method === 'POST' && routes.routeOf(url, content, headers.get('anthropic-beta') ?? '');
  const count = method === 'POST' && routes.countOf(url, content);
  if (count && !hasGrantedKey(request)) return Response.json(count);
  let onEmbeddings;
  if (route && !(routes.mayBePlain(route) && hasGrantedKey(request))) {
    const model = routes.modelOf(route);
    if (model !== undefined) return ask(new dispatched.Judged(route), model, request);
    warnOnce((onEmbeddings = routes.adviceOnEmbeddings(route)));
  }
  const why = dispatched.objection(url, content) ?? withholdPlaceholder(request, content);
  if (!why) return undefined;
  const message = onEmbeddings ?? why;
  // A framework would show the error only to the model.
  warnOnce(message);
  return refusal({ code: 'denied', message }, headers);
}

/**
 * Sends a request. The response comes with the first piece, so that an early error has its status.
 *
 * @param {dispatched.Judged} judged
 * @param {string} model
 * @param {Request} request
 * @returns {Promise<Response>}
 */
const askModel = (judged, model, { headers, signal }) =>
  new Promise((resolve, reject) => {
    const { format, betas, isStreamed, type, encode } = judged.route;
    routes.noteUse(judged.route, model);
    /** @type {any} */
    let id;
    /** @type {ReadableStreamDefaultController<Uint8Array> | undefined} */
    let stream;

    function release() {
      abandon(id);
      signal.removeEventListener('abort', abort);
    }

    function abort() {
      release();
      reject(signal.reason);
      stream?.error(signal.reason);
    }

    /** @param {string} text */
    function deliver(text) {
      if (format === 'responses') rememberAnswer(text, isStreamed);
      if (!isStreamed) return resolve(answer(encode(text), type));
      if (!stream) {
        const pieces = new ReadableStream({
          start: (controller) => void (stream = controller),
          cancel: release,
        });
        resolve(answer(pieces, type));
      }
      if (text) stream?.enqueue(bytesOf(encode(text)));
    }

    function report() {
      const piece = isStreamed ? relay.read(id) : null;
      if (piece != null) return deliver(piece);
      unwatch(id);
      release();
      try {
        const { text, isLast } = judged.passed(call(relay.finish, id));
        if (text || isLast) deliver(text);
        if (isLast) stream?.close();
        else send();
      } catch (error) {
        if (!(error instanceof CallError)) throw error;
        if (error.code === 'unavailable') outages.push(error);
        if (stream) stream.error(new TypeError(error.message, { cause: error }));
        else resolve(refusal(error, headers));
      }
    }

    function send() {
      id = relay.start({ model, format, betas, body: judged.body() });
      signal.addEventListener('abort', abort);
      watch(id, report, true);
    }

    send();
  });

/** @type {(body: string | Uint8Array | ReadableStream, type: string) => Response} */
const answer = (body, type) =>
  new Response(body, { statusText: 'OK', headers: { 'content-type': type } });

/**
 * Returns an error in a form that the clients of all providers can read.
 *
 * @param {{ code: string, message: string }} error
 * @param {Request['headers']} headers
 */
export function refusal({ code, message }, headers) {
  const status = STATUS[code] ?? 500;
  const ofGemini = headers.has('x-goog-api-key') && { code: status, status: code };
  return Response.json(
    { type: 'error', error: { type: code, code, message, ...ofGemini }, message },
    { status, headers: { 'x-should-retry': 'false' } },
  );
}
