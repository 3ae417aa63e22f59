// Takes the place of the package xxhash-wasm, with its functions for whole inputs. Both algorithms follow the
// specification of xxHash.

const PRIMES = {
  32: [2654435761n, 2246822519n, 3266489917n, 668265263n, 374761393n],
  64: [
    11400714785074694791n,
    14029467366897019727n,
    1609587929392839161n,
    9650029242287828579n,
    2870177450012600261n,
  ],
};

/** @type {(bits: 32 | 64, bytes: Uint8Array, seed: bigint) => bigint} */
function hash(bits, bytes, seed) {
  const [p1, p2, p3, p4, p5] = PRIMES[bits];
  const isWide = bits === 64;
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  let offset = 0;
  /** @type {(size: number) => bigint} */
  function read(size) {
    offset += size;
    if (size === 8) return view.getBigUint64(offset - size, true);
    return BigInt(size === 4 ? view.getUint32(offset - size, true) : bytes[offset - 1]);
  }
  /** @type {(value: bigint) => bigint} */
  const cut = (value) => value & ((1n << BigInt(bits)) - 1n);
  /** @type {(value: bigint, by: bigint) => bigint} */
  const rotated = (value, by) => cut(value << by) | (cut(value) >> (BigInt(bits) - by));
  /** @type {(lane: bigint, input: bigint) => bigint} */
  const round = (lane, input) => cut(rotated(lane + input * p2, isWide ? 31n : 13n) * p1);
  /** @type {(size: number) => boolean} */
  const has = (size) => offset + size <= bytes.length;

  let sum = seed + p5;
  if (has(bits / 2)) {
    let lanes = [seed + p1 + p2, seed + p2, seed, seed - p1];
    while (has(bits / 2)) lanes = lanes.map((lane) => round(lane, read(bits / 8)));
    sum = [1n, 7n, 12n, 18n].reduce((total, by, index) => total + rotated(lanes[index], by), 0n);
    if (isWide) for (const lane of lanes) sum = (sum ^ round(0n, lane)) * p1 + p4;
  }
  sum += BigInt(bytes.length);
  while (isWide && has(8)) sum = rotated(sum ^ round(0n, read(8)), 27n) * p1 + p4;
  while (has(4))
    sum = isWide
      ? rotated(sum ^ (read(4) * p1), 23n) * p2 + p3
      : rotated(sum + read(4) * p3, 17n) * p4;
  while (has(1)) sum = rotated(isWide ? sum ^ (read(1) * p5) : sum + read(1) * p5, 11n) * p1;

  /** @type {(value: bigint, by: bigint) => bigint} */
  const mixed = (value, by) => cut(value) ^ (cut(value) >> by);
  const [first, second, third] = isWide ? [33n, 29n, 32n] : [15n, 13n, 16n];
  return mixed(mixed(mixed(sum, first) * p2, second) * p3, third);
}

/** @type {(bytes: Uint8Array, seed?: number) => number} */
const h32Raw = (bytes, seed = 0) => Number(hash(32, bytes, BigInt(seed)));
/** @type {(bytes: Uint8Array, seed?: bigint) => bigint} */
const h64Raw = (bytes, seed = 0n) => hash(64, bytes, seed);
/** @type {(text: string, seed?: number) => number} */
const h32 = (text, seed) => h32Raw(new TextEncoder().encode(text), seed);
/** @type {(text: string, seed?: bigint) => bigint} */
const h64 = (text, seed) => h64Raw(new TextEncoder().encode(text), seed);

export default async () => ({
  h32,
  h32Raw,
  h64,
  h64Raw,
  /** @type {(text: string, seed?: number) => string} */
  h32ToString: (text, seed) => h32(text, seed).toString(16).padStart(8, '0'),
  /** @type {(text: string, seed?: bigint) => string} */
  h64ToString: (text, seed) => h64(text, seed).toString(16).padStart(16, '0'),
});
