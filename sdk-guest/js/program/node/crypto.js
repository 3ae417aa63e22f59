import { hmac } from '@noble/hashes/hmac.js';
import { getRandomValues } from '../random.js';
import { bytesOf } from '../web/blob.js';
import { crypto, hashOf } from '../web/crypto.js';

export { crypto as webcrypto, getRandomValues };
export const { randomUUID, subtle } = crypto;

class Hash {
  #state;

  /** @param {{ update(bytes: Uint8Array): void, digest(): Uint8Array }} state */
  constructor(state) {
    this.#state = state;
  }

  /** @type {(data: string | ArrayBufferView, encoding?: BufferEncoding) => Hash} */
  update(data, encoding) {
    this.#state.update(typeof data === 'string' ? Buffer.from(data, encoding) : bytesOf(data));
    return this;
  }

  /** @param {BufferEncoding} [encoding] */
  digest(encoding) {
    const bytes = Buffer.from(this.#state.digest());
    return encoding ? bytes.toString(encoding) : bytes;
  }
}

/** @type {(name: string) => Hash} */
export const createHash = (name) => new Hash(hashOf(name).create());

/** @type {(name: string, key: string | ArrayBufferView) => Hash} */
export const createHmac = (name, key) => new Hash(hmac.create(hashOf(name), bytesOf(key)));

/** @type {(size: number, done?: (error: null, bytes: Buffer) => void) => Buffer | void} */
export function randomBytes(size, done) {
  const bytes = getRandomValues(Buffer.alloc(size));
  return done ? queueMicrotask(() => done(null, bytes)) : bytes;
}

/** @param {Uint8Array} array */
export function randomFillSync(array, offset = 0, size = array.length - offset) {
  getRandomValues(array.subarray(offset, offset + size));
  return array;
}

/** @param {[max: number] | [min: number, max: number]} bounds */
export function randomInt(...bounds) {
  const [min, max] = bounds.length === 1 ? [0, bounds[0]] : bounds;
  const range = max - min;
  if (!Number.isSafeInteger(min) || !Number.isSafeInteger(max) || range < 1 || range >= 2 ** 48) {
    throw new RangeError('randomInt needs whole numbers, with max above min by less than 2 ** 48');
  }
  for (;;) {
    const drawn = getRandomValues(Buffer.alloc(6)).readUIntBE(0, 6);
    // The numbers above the last multiple of the range would favour small results.
    if (drawn < 2 ** 48 - (2 ** 48 % range)) return min + (drawn % range);
  }
}
