import { Buffer } from 'buffer/index.js';

export { kMaxLength, SlowBuffer } from 'buffer/index.js';
export { Blob, File } from '../web/blob.js';
export { Buffer };
export const { atob, btoa } = globalThis;

// The package does not know the name `base64url`, although it reads that alphabet.
const { from } = Buffer;
const { toString } = Buffer.prototype;

/** @type {(value: unknown, encoding?: unknown, length?: number) => Uint8Array} */
Buffer.from = (value, encoding, length) =>
  from(value, encoding === 'base64url' ? 'base64' : encoding, length);

Buffer.prototype.toString = function (encoding = 'utf8', /** @type {number[]} */ ...range) {
  if (encoding !== 'base64url') return toString.call(this, encoding, ...range);
  const text = toString.call(this, 'base64', ...range);
  return text.replaceAll('+', '-').replaceAll('/', '_').replaceAll('=', '');
};
