import Stream from 'readable-stream';

// The package leaves out the conversions from and to the streams of the web.
Object.assign(Stream.Readable, {
  /** @type {(stream: ReadableStream, options?: object) => unknown} */
  fromWeb: (stream, options) => Stream.Readable.from(stream, { objectMode: false, ...options }),
  /** @type {(stream: AsyncIterable<unknown>) => ReadableStream} */
  toWeb: (stream) => /** @type {any} */ (ReadableStream).from(stream),
});

export default Stream;
