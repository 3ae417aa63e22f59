// The rules of `fetch` for redirects, and for the headers that it passes on.

export const REDIRECTS = [301, 302, 303, 307, 308];
export const WITHOUT_BODY = [204, 205, 304];
export const REDIRECTS_MAX = 20;
/** The host owns the connection, and decoding a compressed answer is slow here. */
export const HOST_HEADERS = [
  'accept-encoding',
  'connection',
  'content-length',
  'host',
  'keep-alive',
  'transfer-encoding',
];
const BODY_HEADERS = ['content-encoding', 'content-language', 'content-location', 'content-type'];
const CREDENTIALS = ['authorization', 'cookie', 'proxy-authorization'];

/** @typedef {{ method: string, url: string, headers: string[][], body: Uint8Array }} Outgoing */

/** @type {(headers: string[][], names: string[]) => string[][]} */
export const without = (headers, names) => headers.filter(([name]) => !names.includes(name));

/** @type {(request: Outgoing, status: number, target: URL) => Outgoing} */
export function redirected({ method, url, headers, body }, status, target) {
  const kept = target.origin === new URL(url).origin ? headers : without(headers, CREDENTIALS);
  const next = { method, url: target.href.split('#')[0], headers: kept, body };
  const becomesGet =
    status === 303 ? !['GET', 'HEAD'].includes(method) : status < 303 && method === 'POST';
  return becomesGet
    ? { ...next, method: 'GET', headers: without(kept, BODY_HEADERS), body: new Uint8Array() }
    : next;
}
