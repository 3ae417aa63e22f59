/**
 * HTTP requests. `http = ["GET api.example.com/v1/"]` in the section of an agent or a capability
 * grants them.
 *
 * @module
 */

export interface Request {
  /** The address. It begins with `http://` or `https://`. */
  url: string;
  /** `GET` by default. */
  method?: string;
  headers?: Record<string, string>;
  body?: string | Uint8Array;
  /** A value to send as JSON, instead of `body`. */
  json?: unknown;
}

/** The answer of a server. Its status can be an error such as 404. */
export class Response {
  readonly status: number;
  /** Whether the status is from 200 to 299. */
  readonly ok: boolean;
  /** The headers. Their names have only lowercase letters. */
  readonly headers: Record<string, string>;
  readonly body: Uint8Array;
  text(): string;
  json(): any;
}

/** Sends a request, and waits for the whole answer. It throws a `CallError` if no answer comes. */
export function send(request: string | Request): Response;
export function send(url: string, options: Omit<Request, 'url'>): Response;

/** Starts `send`. Other calls and timers run until the promise has the answer. */
export function sendAsync(request: string | Request): Promise<Response>;
export function sendAsync(url: string, options: Omit<Request, 'url'>): Promise<Response>;
