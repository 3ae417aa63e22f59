// Answers the requests of the providers' SDKs with the models of the host.

import { call, CallError } from '../errors.js';
import { config } from '../index.js';
import { relay } from './host.js';
import { rememberAnswer, withoutReferences } from './items.js';
import { abandon, unwatch, watch } from './loop.js';
import { Response } from './web/messages.js';

/** @typedef {import('./web/messages.js').Request} Request */
/** @typedef {{ model: string, format: string, betas: string, body: string, isStreamed: boolean }} ModelRequest */

const FORMATS = Object.entries({
  chat: '/chat/completions',
  responses: '/responses',
  messages: '/v1/messages',
});

/** @type {Record<string, number>} */
const STATUS = { invalid: 400, budget: 402, denied: 403, malformed: 502, unavailable: 503 };

/** @type {CallError[]} The errors of this activation that a later attempt may not have. */
export const outages = [];

/** @type {Map<string, string> | undefined} The manifest's names for the program's models. */
let names;

/** @type {(request: Request, content: string | Uint8Array) => Promise<Response> | undefined} */
export function answerOfModel(request, content) {
  const forModel = modelRequest(request, content);
  return forModel && askModel(forModel, request.signal);
}

/**
 * Returns the request for the host, if an HTTP request asks a model.
 *
 * @param {Request} request
 * @param {string | Uint8Array} content
 * @returns {ModelRequest | undefined}
 */
function modelRequest({ method, url, headers }, content) {
  const [path] = url.split(/[?#]/);
  const [format] = FORMATS.find(([, ending]) => path.endsWith(ending)) ?? [];
  if (method !== 'POST' || !format) return undefined;
  const text = typeof content === 'string' ? content : new TextDecoder().decode(content);
  let json;
  try {
    json = JSON.parse(text);
  } catch {
    return undefined;
  }
  const name = path.match(/\/openai\/deployments\/([^/]+)\//)?.[1] ?? json?.model;
  if (typeof name !== 'string') return undefined;
  names ??= new Map(Object.entries(JSON.parse(config('manes.models', '{}'))));
  return {
    model: names.get(name) ?? names.get('*') ?? '',
    format,
    betas: headers.get('anthropic-beta') ?? '',
    body: format === 'responses' ? withoutReferences(json, text) : text,
    isStreamed: json?.stream === true,
  };
}

/**
 * Sends a request. The response comes with the first piece, so that an early error has its status.
 *
 * @param {ModelRequest} request
 * @param {Request['signal']} signal
 * @returns {Promise<Response>}
 */
const askModel = ({ isStreamed, ...request }, signal) =>
  new Promise((resolve, reject) => {
    const id = relay.start(request);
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
      if (request.format === 'responses') rememberAnswer(text, isStreamed);
      if (!isStreamed) return resolve(answer(text, 'application/json'));
      if (!stream) {
        const body = new ReadableStream({
          start: (controller) => void (stream = controller),
          cancel: release,
        });
        resolve(answer(body, 'text/event-stream'));
      }
      if (text) stream?.enqueue(new TextEncoder().encode(text));
    }

    function report() {
      const piece = isStreamed ? relay.read(id) : null;
      if (piece != null) return deliver(piece);
      unwatch(id);
      release();
      try {
        deliver(call(relay.finish, id));
        stream?.close();
      } catch (error) {
        if (!(error instanceof CallError)) throw error;
        if (error.code === 'unavailable') outages.push(error);
        if (stream) stream.error(new TypeError(error.message, { cause: error }));
        else resolve(refusal(error));
      }
    }

    signal.addEventListener('abort', abort);
    watch(id, report, true);
  });

/** @type {(body: string | ReadableStream, type: string) => Response} */
const answer = (body, type) =>
  new Response(body, { statusText: 'OK', headers: { 'content-type': type } });

/** @type {(error: CallError) => Response} */
const refusal = ({ code, message }) =>
  Response.json(
    { type: 'error', error: { type: code, code, message } },
    { status: STATUS[code] ?? 500, headers: { 'x-should-retry': 'false' } },
  );
