// Decodes DEFLATE (RFC 1951).

/** @typedef {number[][]} Code A Huffman code: its symbols by their numbers of bits. */

const ORDER = [16, 17, 18, 0, 8, 7, 9, 6, 10, 5, 11, 4, 12, 3, 13, 2, 14, 1, 15];

export const damaged = () => new TypeError('fetch failed: the compressed response is damaged');

/** @type {(lengths: number[]) => Code} */
function codeOf(lengths) {
  /** @type {Code} */
  const code = Array.from({ length: 16 }, () => []);
  lengths.forEach((length, symbol) => code[length].push(symbol));
  return code;
}

const FIXED = [Array(288).fill(8).fill(9, 144, 256).fill(7, 256, 280), Array(30).fill(5)].map(
  codeOf,
);

class Bits {
  /** @param {Uint8Array} bytes */
  constructor(bytes) {
    this.bytes = bytes;
    this.at = 0;
  }

  /** @param {number} count At most 16. */
  take(count) {
    const { bytes, at } = this;
    if ((this.at += count) > bytes.length * 8) throw damaged();
    const index = at >> 3;
    const word = bytes[index] | (bytes[index + 1] << 8) | (bytes[index + 2] << 16);
    return (word >> (at & 7)) & ((1 << count) - 1);
  }

  /** @param {Code} code */
  symbol(code) {
    const { bytes } = this;
    const end = bytes.length * 8;
    for (let length = 1, index = 0, { at } = this; length < 16 && at < end; length++, at++) {
      index = index * 2 + ((bytes[at >> 3] >> (at & 7)) & 1);
      if (index < code[length].length) {
        this.at = at + 1;
        return code[length][index];
      }
      index -= code[length].length;
    }
    throw damaged();
  }

  /** @type {(symbol: number, group: number) => number} Each group of symbols has one more extra bit. */
  amount(symbol, group) {
    if (symbol < group) return symbol;
    const extra = Math.floor(symbol / group) - 1;
    return ((group + (symbol % group)) << extra) + this.take(extra);
  }

  /** Returns the codes of a block for its literals and its distances. */
  codes() {
    const [literals, distances, count] = [this.take(5) + 257, this.take(5) + 1, this.take(4) + 4];
    const sizes = Array(ORDER.length).fill(0);
    for (const symbol of ORDER.slice(0, count)) sizes[symbol] = this.take(3);
    const code = codeOf(sizes);
    /** @type {number[]} */
    const lengths = [];
    while (lengths.length < literals + distances) {
      const symbol = this.symbol(code);
      if (symbol < 16) lengths.push(symbol);
      else if (symbol === 16) lengths.push(...Array(3 + this.take(2)).fill(lengths.at(-1) ?? 0));
      else lengths.push(...Array(symbol === 17 ? 3 + this.take(3) : 11 + this.take(7)).fill(0));
    }
    return [lengths.slice(0, literals), lengths.slice(literals)].map(codeOf);
  }
}

/** @type {(bytes: Uint8Array) => [content: Uint8Array, rest: Uint8Array]} */
export function inflate(bytes) {
  const bits = new Bits(bytes);
  let [out, size] = [new Uint8Array(1024), 0];
  /** @param {number} byte */
  function put(byte) {
    if (size === out.length) {
      const full = out;
      (out = new Uint8Array(size * 2)).set(full);
    }
    out[size++] = byte;
  }
  for (let isLast = 0; !isLast;) {
    isLast = bits.take(1);
    const type = bits.take(2);
    if (type === 3) throw damaged();
    if (type === 0) {
      bits.take(-bits.at & 7);
      let length = bits.take(16);
      if (length + bits.take(16) !== 0xffff) throw damaged();
      while (length-- > 0) put(bits.take(8));
      continue;
    }
    const [literals, distances] = type === 1 ? FIXED : bits.codes();
    for (let symbol; (symbol = bits.symbol(literals)) !== 256;) {
      if (symbol < 256) {
        put(symbol);
        continue;
      }
      let length = symbol === 285 ? 258 : 3 + bits.amount(symbol - 257, 4);
      const distance = 1 + bits.amount(bits.symbol(distances), 2);
      if (distance > size) throw damaged();
      while (length-- > 0) put(out[size - distance]);
    }
  }
  return [out.slice(0, size), bytes.subarray(Math.ceil(bits.at / 8))];
}
