import { resolve } from 'pathe';

export const { URL, URLSearchParams } = globalThis;

/** @param {string | URL} url */
export function fileURLToPath(url) {
  const { protocol, pathname } = new URL(url);
  if (protocol !== 'file:') throw new TypeError(`${url} does not begin with file:`);
  return decodeURIComponent(pathname);
}

/** @param {string} path */
export const pathToFileURL = (path) =>
  new URL(`file://${resolve(path).replace(/[%?#]/g, encodeURIComponent)}`);
