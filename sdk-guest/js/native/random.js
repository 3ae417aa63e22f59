// Derives the program's random values from the seed and the stream of its task. OpenSSL keeps its own source.

import crypto from 'node:crypto';
import { seeded } from '../component/random.js';
import { turn } from './channel.js';
import { moment } from './moments.js';
import { wrap } from './wrap.js';

/** @type {(keepsCrypto: boolean) => void} */
export function seedRandom(keepsCrypto) {
  /** @type {(size: number, draw?: number) => Buffer} */
  const bytes = (size, draw = (moment.stream.draws += 1)) =>
    crypto
      .createHash('shake256', { outputLength: size })
      .update(`${turn().seed}/${moment.stream.name}/${draw}`)
      .digest();
  function generator() {
    const [a, b, c, counter] = new Uint32Array(new Uint8Array(bytes(16, 0)).buffer);
    return seeded([a, b, c, counter]);
  }
  Math.random = () => (moment.stream.next ??= generator())();
  if (!keepsCrypto) seedCrypto(bytes);
}

/** @param {(size: number) => Buffer} bytes The real functions still run, because they check the arguments. */
function seedCrypto(bytes) {
  /** @type {(target: any, offset?: number, count?: number) => any} */
  function fill(target, offset = 0, count = Infinity) {
    const width = target.BYTES_PER_ELEMENT ?? 1;
    const all = new Uint8Array(target.buffer ?? target, target.byteOffset, target.byteLength);
    const part = all.subarray(offset * width, (offset + count) * width);
    part.set(bytes(part.length));
    return target;
  }
  function uuid() {
    const parts = bytes(16);
    parts[6] = (parts[6] & 0x0f) | 0x40;
    parts[8] = (parts[8] & 0x3f) | 0x80;
    return parts.toString('hex').replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-');
  }
  /** @type {(name: string, draw: Parameters<typeof wrap>[2]) => void} */
  const withCallback = (name, draw) =>
    wrap(crypto, name, (real, given) => {
      const done = typeof given.at(-1) === 'function' && given.pop();
      const value = draw(real, given, crypto);
      return done ? process.nextTick(done, null, value) : value;
    });

  wrap(crypto, 'randomFillSync', (real, given) => fill(real(...given), given[1], given[2]));
  withCallback('randomFill', (_, given) => crypto.randomFillSync(given[0], given[1], given[2]));
  withCallback('randomBytes', (real, given) => fill(real(...given)));
  withCallback('randomInt', (real, given) => {
    real(...given);
    const [least, end] = given[1] === undefined ? [0, given[0]] : given;
    return least + Number(BigInt(`0x${bytes(16).toString('hex')}`) % BigInt(end - least));
  });
  wrap(crypto, 'randomUUID', uuid);
  wrap(crypto.webcrypto, 'randomUUID', uuid);
  wrap(crypto.webcrypto, 'getRandomValues', (real, given) => fill(real(...given)));
}
