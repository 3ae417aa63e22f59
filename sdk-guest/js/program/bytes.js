// Converts between texts and buffers. For UTF-8, `Buffer` would take much more time and memory.

/** @type {(encoding: string) => boolean} */
const isUtf8 = (encoding) => /^utf-?8$/i.test(encoding);

/** @type {(data: string | ArrayBufferView, encoding?: BufferEncoding | null) => Buffer} */
export function encoded(data, encoding) {
  if (ArrayBuffer.isView(data)) return Buffer.from(data.buffer, data.byteOffset, data.byteLength);
  if (typeof data !== 'string') throw new TypeError('the data must be a text or a buffer');
  if (encoding && !isUtf8(encoding)) return Buffer.from(data, encoding);
  return encoded(new TextEncoder().encode(data));
}

/** @type {(bytes: Buffer, encoding?: BufferEncoding | null) => string | Buffer} */
export function decoded(bytes, encoding) {
  if (!encoding) return bytes;
  if (!isUtf8(encoding)) return bytes.toString(encoding);
  return new TextDecoder('utf-8', { ignoreBOM: true }).decode(bytes);
}
