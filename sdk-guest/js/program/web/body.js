// What requests and responses have in common. A text stays a text until someone asks for a stream or for
// bytes, because most bodies are JSON on their way to or from the host.

import { Blob, bytesOf, streamOf } from './blob.js';
import { FormData, multipart } from './form.js';
import { Headers } from './headers.js';

/** @typedef {string | Uint8Array | ReadableStream<Uint8Array> | null} Content */

/** @type {(body: any) => [content: Content, type?: string]} */
function extract(body) {
  if (body == null || body instanceof ReadableStream) return [body ?? null];
  if (body instanceof FormData) return extract(multipart(body));
  if (body instanceof Blob) return [bytesOf(body), body.type];
  if (body instanceof URLSearchParams)
    return [String(body), 'application/x-www-form-urlencoded;charset=UTF-8'];
  if (body instanceof ArrayBuffer || ArrayBuffer.isView(body)) return [bytesOf(body).slice()];
  if (body[Symbol.asyncIterator]) return [/** @type {any} */ (ReadableStream).from(body)];
  return [String(body).toWellFormed(), 'text/plain;charset=UTF-8'];
}

export class Body {
  /** @type {Content} */
  #content;
  #isUsed = false;

  /**
   * @param {unknown} body
   * @param {import('./headers.js').HeadersInit} [headers]
   */
  constructor(body, headers) {
    const [content, type] = extract(body);
    this.#content = content;
    this.headers = new Headers(headers);
    if (type && !this.headers.has('content-type')) this.headers.set('content-type', type);
  }

  /** @param {Body} message Returns its content, which counts as read from now on. */
  static move(message) {
    if (message.bodyUsed) throw new TypeError('the body has already been read');
    message.#isUsed = message.#content !== null;
    return message.#content;
  }

  /** @param {Body} message Returns its content, and leaves it readable. */
  static copy(message) {
    let content = Body.move(message);
    message.#isUsed = false;
    if (content instanceof ReadableStream) [message.#content, content] = content.tee();
    return content;
  }

  /** @param {Body} message Reads its whole content. */
  static async take(message) {
    const content = Body.move(message);
    if (!(content instanceof ReadableStream)) return content ?? '';
    const chunks = [];
    for await (const chunk of content) chunks.push(chunk);
    return bytesOf(new Blob(chunks));
  }

  get body() {
    if (this.#content !== null && !(this.#content instanceof ReadableStream)) {
      this.#content = streamOf(bytesOf(this.#isUsed ? '' : this.#content));
    }
    return this.#content;
  }

  get bodyUsed() {
    return this.#isUsed || (this.#content instanceof ReadableStream && this.#content.locked);
  }

  async text() {
    const content = await Body.take(this);
    return typeof content === 'string' ? content : new TextDecoder().decode(content);
  }

  async json() {
    return JSON.parse(await this.text());
  }

  async bytes() {
    return bytesOf(await Body.take(this)).slice();
  }

  async arrayBuffer() {
    return (await this.bytes()).buffer;
  }

  async blob() {
    return new Blob([await Body.take(this)], { type: this.headers.get('content-type') ?? '' });
  }
}
