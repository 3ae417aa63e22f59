import { AbortSignal } from './abort.js';
import { Body } from './body.js';
import { Headers } from './headers.js';
import { REDIRECTS, WITHOUT_BODY } from './redirects.js';

/** @typedef {import('./headers.js').HeadersInit} HeadersInit */
/** @typedef {{ status?: number, statusText?: string, headers?: HeadersInit }} ResponseInit */

/**
 * @typedef {object} RequestInit
 * @property {string} [method]
 * @property {HeadersInit} [headers]
 * @property {unknown} [body]
 * @property {string} [redirect]
 * @property {AbortSignal | null} [signal]
 */

export class Request extends Body {
  /**
   * @param {Request | URL | string} input
   * @param {RequestInit | null} [init]
   */
  constructor(input, init) {
    const base = input instanceof Request ? input : undefined;
    const body = init?.body ?? (base && Body.move(base));
    super(body, init?.headers ?? base?.headers);
    const method = init?.method ?? base?.method ?? 'GET';
    /** @type {string} */
    this.method = /^(delete|get|head|options|post|put)$/i.test(method)
      ? method.toUpperCase()
      : method;
    /** @type {string} */
    this.url = base?.url ?? absolute(String(input));
    /** @type {string} */
    this.redirect = init?.redirect ?? base?.redirect ?? 'follow';
    /** @type {AbortSignal} */
    this.signal = init?.signal ?? base?.signal ?? new AbortSignal();
    if (body != null && ['GET', 'HEAD'].includes(this.method)) {
      throw new TypeError(`a request with the method ${this.method} cannot have a body`);
    }
  }

  clone() {
    return new Request(this, { method: this.method, body: Body.copy(this) });
  }

  get [Symbol.toStringTag]() {
    return 'Request';
  }
}

/** @param {string} url */
function absolute(url) {
  try {
    return new URL(url).href;
  } catch {
    throw new TypeError(`"${url}" is not a whole URL, such as https://example.com/path`);
  }
}

export class Response extends Body {
  type = 'default';
  url = '';
  redirected = false;

  /**
   * @param {unknown} [body]
   * @param {ResponseInit} [init]
   */
  constructor(body, { status = 200, statusText = '', headers } = {}) {
    super(body, headers);
    if (!(status >= 200 && status <= 599))
      throw new RangeError(`the status must be from 200 to 599, not ${status}`);
    if (body != null && WITHOUT_BODY.includes(status)) {
      throw new TypeError(`a response with the status ${status} cannot have a body`);
    }
    this.status = status;
    this.statusText = statusText;
  }

  get ok() {
    return this.status >= 200 && this.status < 300;
  }

  clone() {
    const { headers, redirected, status, statusText, type, url } = this;
    return Object.assign(new Response(Body.copy(this), { headers, statusText }), {
      redirected,
      status,
      type,
      url,
    });
  }

  get [Symbol.toStringTag]() {
    return 'Response';
  }

  /**
   * @param {unknown} value
   * @param {ResponseInit} [init]
   */
  static json(value, init) {
    const text = JSON.stringify(value);
    if (text === undefined) throw new TypeError(`the value has no JSON form: ${typeof value}`);
    const headers = new Headers(init?.headers);
    if (!headers.has('content-type')) headers.set('content-type', 'application/json');
    return new Response(text, { ...init, headers });
  }

  /** @param {string | URL} url */
  static redirect(url, status = 302) {
    if (!REDIRECTS.includes(status))
      throw new RangeError(`${status} is not the status of a redirect`);
    return new Response(null, { status, headers: { location: absolute(String(url)) } });
  }

  static error() {
    return Object.assign(new Response(), { status: 0, type: 'error' });
  }
}
