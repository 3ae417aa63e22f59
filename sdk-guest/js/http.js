// HTTP requests. A component imports `manes:http/client` only if its author uses this module.

import * as client from '#http';
import { call } from './errors.js';
import { resultOf } from './started.js';

/** The answer of a server. */
export class Response {
  constructor({ status, headers = [], body = new Uint8Array() }) {
    this.status = status;
    this.ok = status >= 200 && status < 300;
    this.headers = {};
    for (const [name, value] of headers) {
      this.headers[name] = name in this.headers ? `${this.headers[name]}, ${value}` : value;
    }
    this.body = body;
  }

  text() {
    return new TextDecoder().decode(this.body);
  }

  json() {
    return JSON.parse(this.text());
  }
}

/** Sends a request, and waits for the whole answer. The address can also be the first argument, as in `fetch`. */
export function send(request, options = {}) {
  return new Response(call(client.send, requestOf(request, options)));
}

/** Starts `send`, and returns a promise of the answer. */
export async function sendAsync(request, options = {}) {
  return new Response(await resultOf(client.start(requestOf(request, options)), client.finish));
}

function requestOf(request, options) {
  const { url, json, ...rest } = typeof request === 'string' ? { ...options, url: request } : request;
  const {
    method = 'GET',
    headers = {},
    body = json === undefined ? '' : JSON.stringify(json),
  } = rest;
  const given = Object.entries(headers).map(([name, value]) => [name, String(value)]);
  if (json !== undefined && !given.some(([name]) => name.toLowerCase() === 'content-type')) {
    given.push(['content-type', 'application/json']);
  }
  const bytes = typeof body === 'string' ? new TextEncoder().encode(body) : body;
  return { method, url, headers: given, body: bytes };
}
