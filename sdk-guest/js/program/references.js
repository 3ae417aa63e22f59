// The host replaces the reference to a secret only in a header or the query. In a body, the service would get the reference.

import { warnOnce } from './activation.js';

/** @type {Set<string>} The references that the program has found in its variables. */
export const references = new Set();

/** @type {(request: import('./web/messages.js').Request, content: string | Uint8Array) => void} */
export function checkReferences({ url, headers }, content) {
  for (const reference of references) {
    // Some clients send a key in both places, and the service reads the header.
    if ([...headers].some(([, value]) => value.includes(reference))) continue;
    const pattern = new RegExp(
      `${reference.replace(':', '(:|%3A)').replaceAll('.', '\\.')}(?![\\w-])`,
      'i',
    );
    const body = typeof content === 'string' ? content : new TextDecoder().decode(content);
    // The host replaces or refuses a reference in the address.
    if (pattern.test(url) || !pattern.test(body)) continue;
    const message =
      `the body of a request to ${new URL(url).host} has ${reference}, but the host puts a secret only into a header or the query; ` +
      'use a client that sends a header, or grant the variable with `env` instead of `secrets`, which records its value';
    // A framework would show the error only to the model.
    warnOnce(message);
    throw new TypeError(`fetch failed: ${message}`);
  }
}
