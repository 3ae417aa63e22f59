// Removes a native program's credentials from data before it is encoded or cut, after which the host could not find them.

import { warnOnce } from './activation.js';

/** @type {string[]} The real values of the secrets in `env`. */
export const credentials = [];

const warn = () => warnOnce('a credential of `env` in [agent.NAME.native] is stored as [secret]');

/** @type {(data: Buffer) => boolean} */
export const hasCredential = (data) => credentials.some((value) => data.includes(value));

/** @type {(data: Buffer) => Buffer} Keeps the length, on which binary formats depend. */
export function concealed(data) {
  if (!hasCredential(data)) return data;
  warn();
  const copy = Buffer.from(data);
  for (const value of credentials) {
    const length = Buffer.byteLength(value);
    for (let at = copy.indexOf(value); at >= 0; at = copy.indexOf(value, at + length))
      copy.write('[secret]'.padEnd(length, '*'), at, length);
  }
  return copy;
}

/** @type {(text: string) => string} */
export function concealedInJson(text) {
  const found = credentials.map((value) => JSON.stringify(value).slice(1, -1)).filter((form) => text.includes(form));
  if (found.length > 0) warn();
  return found.reduce((rest, form) => rest.replaceAll(form, '[secret]'), text);
}
