// The layer's answers to HTTP requests are plain data here, because a blocking call cannot read Node's `Response`.

export class Response {
  /**
   * @param {string | Uint8Array | ReadableStream | null} body
   * @param {{ status?: number, headers?: any }} options
   */
  constructor(body, { status = 200, headers } = {}) {
    this.body = body;
    this.status = status;
    this.headers = new Headers(headers);
  }

  /** @type {(value: unknown, options?: { status?: number, headers?: object }) => Response} */
  static json(value, { status, headers } = {}) {
    const all = { 'content-type': 'application/json', ...headers };
    return new Response(JSON.stringify(value), { status, headers: all });
  }
}
