/** @type {WeakMap<object, Uint8Array>} The bytes of each blob. */
const contents = new WeakMap();

/**
 * Returns the bytes of a blob, a buffer or a text. They need not be a copy.
 *
 * @param {any} part
 * @returns {Uint8Array}
 */
export function bytesOf(part) {
  if (ArrayBuffer.isView(part))
    return new Uint8Array(part.buffer, part.byteOffset, part.byteLength);
  if (part instanceof ArrayBuffer) return new Uint8Array(part);
  return contents.get(part) ?? new TextEncoder().encode(String(part));
}

/** @type {(bytes: Uint8Array) => ReadableStream<Uint8Array>} */
export const streamOf = (bytes) =>
  new ReadableStream({
    start(controller) {
      if (bytes.length > 0) controller.enqueue(bytes.slice());
      controller.close();
    },
  });

export class Blob {
  /** @param {Iterable<unknown>} parts */
  constructor(parts = [], { type = '' } = {}) {
    const chunks = Array.from(parts, bytesOf);
    this.size = chunks.reduce((sum, { length }) => sum + length, 0);
    this.type = String(type).toLowerCase();
    const bytes = new Uint8Array(this.size);
    let offset = 0;
    for (const chunk of chunks) {
      bytes.set(chunk, offset);
      offset += chunk.length;
    }
    contents.set(this, bytes);
  }

  slice(start = 0, end = this.size, type = '') {
    return new Blob([bytesOf(this).subarray(start, end)], { type });
  }

  stream() {
    return streamOf(bytesOf(this));
  }

  async bytes() {
    return bytesOf(this).slice();
  }

  async arrayBuffer() {
    return bytesOf(this).slice().buffer;
  }

  async text() {
    return new TextDecoder().decode(bytesOf(this));
  }

  get [Symbol.toStringTag]() {
    return 'Blob';
  }
}

export class File extends Blob {
  /**
   * @param {Iterable<unknown>} parts
   * @param {string} name
   */
  constructor(parts, name, { type = '', lastModified = Date.now() } = {}) {
    super(parts, { type });
    this.name = String(name);
    this.lastModified = lastModified;
  }

  get [Symbol.toStringTag]() {
    return 'File';
  }
}
