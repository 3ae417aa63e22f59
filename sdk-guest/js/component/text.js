// TextEncoder and TextDecoder for UTF-8. Both use native functions of the engine, which see bytes
// as the characters U+0000 to U+00FF.

// A program may replace these.
const { atob, btoa } = globalThis;

export class TextEncoder {
  encoding = 'utf-8';

  encode(text = '') {
    const binary = unescape(encodeURIComponent(String(text).toWellFormed()));
    // Older versions of Node, which run the tests, lack the quick way.
    return Uint8Array.fromBase64?.(btoa(binary)) ?? Uint8Array.from(binary, (byte) => byte.charCodeAt(0));
  }

  encodeInto(text, target) {
    let read = 0;
    let written = 0;
    for (const character of text) {
      const bytes = this.encode(character);
      if (written + bytes.length > target.length) break;
      target.set(bytes, written);
      written += bytes.length;
      read += character.length;
    }
    return { read, written };
  }
}

// The beginning of a character whose last byte is missing, the longest first.
const part =
  String.raw`\xf4[\x80-\x8f][\x80-\xbf]?|[\xf1-\xf3][\x80-\xbf]{1,2}|\xf0[\x90-\xbf][\x80-\xbf]?` +
  String.raw`|\xed[\x80-\x9f]|[\xe1-\xec\xee\xef][\x80-\xbf]|\xe0[\xa0-\xbf]|[\xc2-\xf4]`;
const whole =
  String.raw`[\x00-\x7f]+|[\xc2-\xdf][\x80-\xbf]|\xe0[\xa0-\xbf][\x80-\xbf]|\xed[\x80-\x9f][\x80-\xbf]` +
  String.raw`|[\xe1-\xec\xee\xef][\x80-\xbf]{2}|\xf0[\x90-\xbf][\x80-\xbf]{2}|[\xf1-\xf3][\x80-\xbf]{3}` +
  String.raw`|\xf4[\x80-\x8f][\x80-\xbf]{2}`;
const unfinished = new RegExp(`(?:${part})$`);
const sequences = new RegExp(`(${whole})|${part}|[^]`, 'g');

export class TextDecoder {
  encoding = 'utf-8';
  #rest = '';
  #started = false;

  constructor(label = 'utf-8', { fatal = false, ignoreBOM = false } = {}) {
    if (!/^\s*(utf-?8|unicode-1-1-utf-8)\s*$/i.test(label)) {
      throw new RangeError(`TextDecoder knows only utf-8 here, not ${label}`);
    }
    this.fatal = fatal;
    this.ignoreBOM = ignoreBOM;
  }

  decode(input = new Uint8Array(), { stream = false } = {}) {
    let binary = this.#rest + toBinary(input);
    this.#rest = stream ? (binary.slice(-3).match(unfinished)?.[0] ?? '') : '';
    binary = binary.slice(0, binary.length - this.#rest.length);
    let text = this.#decode(binary);
    if (!this.ignoreBOM && !this.#started && text.startsWith('\ufeff')) text = text.slice(1);
    this.#started = stream && (this.#started || binary !== '');
    return text;
  }

  #decode(binary) {
    if (!/[\x80-\xff]/.test(binary)) return binary;
    try {
      return decodeURIComponent(escape(binary));
    } catch {
      if (this.fatal) throw new TypeError('the bytes are not valid UTF-8');
      return binary.replace(sequences, (_, valid) =>
        valid ? decodeURIComponent(escape(valid)) : '\ufffd',
      );
    }
  }
}

function toBinary(input) {
  const bytes = ArrayBuffer.isView(input)
    ? new Uint8Array(input.buffer, input.byteOffset, input.byteLength)
    : new Uint8Array(input);
  if (bytes.toBase64) return atob(bytes.toBase64());
  let binary = '';
  for (let start = 0; start < bytes.length; start += 8192) {
    binary += String.fromCharCode.apply(null, bytes.subarray(start, start + 8192));
  }
  return binary;
}
