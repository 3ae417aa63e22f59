// Node gives each byte of a header one character. The host passes UTF-8, with a character for private use for any other byte.

import { isUtf8 } from 'node:buffer';

const ESCAPES = 0xef00;

/** @type {(header: string[]) => [string, string]} */
export function forHost([name, value]) {
  const bytes = Buffer.from(value, 'latin1');
  if (isUtf8(bytes)) return [name, String(bytes)];
  return [name, value.replace(/[\x80-\xff]/g, (byte) => String.fromCharCode(ESCAPES + byte.charCodeAt(0)))];
}

/** @type {(header: [string, string]) => [string, string]} */
export function forNode([name, text]) {
  /** @type {(character: string) => string} */
  const bytes = (character) =>
    /[\uef80-\uefff]/.test(character) ? String.fromCharCode(character.charCodeAt(0) - ESCAPES) : Buffer.from(character).toString('latin1');
  return [name, Array.from(text, bytes).join('')];
}
