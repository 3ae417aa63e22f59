// Streams between text and UTF-8.

/** @type {(stream: TransformStreamDefaultController, chunk: string | Uint8Array) => void} */
function pass(stream, chunk) {
  if (chunk.length > 0) stream.enqueue(chunk);
}

export class TextDecoderStream extends TransformStream {
  encoding = 'utf-8';

  /** @param {ConstructorParameters<typeof TextDecoder>} given */
  constructor(...given) {
    const decoder = new TextDecoder(...given);
    super({
      transform: (bytes, stream) => pass(stream, decoder.decode(bytes, { stream: true })),
      flush: (stream) => pass(stream, decoder.decode()),
    });
  }
}

export class TextEncoderStream extends TransformStream {
  encoding = 'utf-8';

  constructor() {
    const encoder = new TextEncoder();
    // A chunk can end in the first half of a surrogate pair.
    let half = '';
    super({
      transform(chunk, stream) {
        const text = half + chunk;
        half = /[\ud800-\udbff]/.test(text.slice(-1)) ? text.slice(-1) : '';
        pass(stream, encoder.encode(half ? text.slice(0, -1) : text));
      },
      flush: (stream) => pass(stream, encoder.encode(half)),
    });
  }
}
