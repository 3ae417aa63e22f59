// The global `crypto`: random numbers and hashes.

import { md5, sha1 } from '@noble/hashes/legacy.js';
import { sha256, sha384, sha512 } from '@noble/hashes/sha2.js';
import { getRandomValues, randomUUID } from '../random.js';
import { bytesOf } from './blob.js';

const hashes = new Map(Object.entries({ md5, sha1, sha256, sha384, sha512 }));

/** @param {string} name A name such as `SHA-256` or `sha256`. */
export function hashOf(name) {
  const hash = hashes.get(name.toLowerCase().replace('-', ''));
  if (hash) return hash;
  throw new DOMException(
    `the sandbox has no hash ${name}; use ${[...hashes.keys()].join(', ')}`,
    'NotSupportedError',
  );
}

export const crypto = {
  getRandomValues,
  randomUUID,
  subtle: {
    /** @type {(algorithm: string | { name: string }, data: BufferSource) => Promise<ArrayBuffer>} */
    digest: async (algorithm, data) =>
      hashOf(typeof algorithm === 'string' ? algorithm : algorithm.name)(bytesOf(data)).buffer,
  },
};
