// Placeholders for the keys of providers. Clients refuse to start without a key.

import { PLACEHOLDER } from './defaults.js';
import { getEnvironment } from './host.js';
import providers from './providers.cjs';

/** @typedef {import('./web/messages.js').Request} Request */

/** @type {string[] | undefined} */
let granted;

/** @type {(request: Request) => boolean} True if it has a credential that the manifest has given to the program. */
export const hasGrantedKey = ({ headers }) =>
  providers.key_headers.some((name) => {
    const value = headers.get(name) ?? '';
    // A signature of AWS names its key.
    const key = value.match(/^AWS4.* Credential=([^/]+)/)?.[1] ?? value.split(' ').at(-1);
    if (!key || key === PLACEHOLDER) return false;
    if (key.startsWith('secret:')) return true;
    return (granted ??= Object.values(Object.fromEntries(getEnvironment()))).includes(key);
  });

/**
 * Keeps the placeholder out of a plain request. Returns advice if the request cannot leave without it.
 *
 * @param {Request} request
 * @param {string | Uint8Array} content
 */
export function withholdPlaceholder({ method, url, headers }, content) {
  const names = [...headers]
    .filter(([, value]) => value.includes(PLACEHOLDER))
    .map(([name]) => name);
  // No provider has an address without TLS, and a local server answers without a key.
  if (url.startsWith('http:')) for (const name of names.splice(0)) headers.delete(name);
  const body = typeof content === 'string' ? content : new TextDecoder().decode(content);
  if (names.length === 0 && !url.includes(PLACEHOLDER) && !body.includes(PLACEHOLDER))
    return undefined;
  const { origin, host, pathname, searchParams } = new URL(url);
  const text = `${method} ${host}${pathname} is no model call, so the host has no key for it; grant it with \`http\`, and `;
  const [parameter] = [...searchParams].find(([, value]) => value === PLACEHOLDER) ?? [];
  const other = parameter ? `query = "${parameter}"` : '`field` with its name in the body';
  const place = names.length === 0 ? other : `header = "${names[0]}"`;
  return (
    `${text}grant a [secret.NAME] with \`secrets\`; it needs the variable of the key in \`env\`, ` +
    `to = ["${origin}/"] and ${place}`
  );
}
