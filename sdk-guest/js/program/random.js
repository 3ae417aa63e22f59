// Random numbers. They come from the host in portions, because each call is a record.

import { seeded } from '../component/random.js';
import { getRandomBytes } from './host.js';
import { isBuilding, needEvent, noteUse } from './snapshot.js';

const PORTION = 512;
/** The host gives at most this many bytes at once. */
const PORTION_MAX = 65_536;

const engineRandom = Math.random;
let pool = new Uint8Array();
/** @type {(() => number) | undefined} */
let generator;

/**
 * @template {ArrayBufferView} View
 * @param {View} view
 */
export function getRandomValues(view) {
  let rest = new Uint8Array(view.buffer, view.byteOffset, view.byteLength);
  if (isBuilding()) {
    rest.set(rest.map(() => random() * 256));
    return view;
  }
  needEvent('draws a random value');
  while (rest.length > 0) {
    if (pool.length === 0)
      pool = getRandomBytes(Math.min(Math.max(rest.length, PORTION), PORTION_MAX));
    const part = pool.subarray(0, rest.length);
    rest.set(part);
    rest = rest.subarray(part.length);
    pool = pool.subarray(part.length);
  }
  return view;
}

/** @returns {number} */
export function random() {
  if (isBuilding()) {
    noteUse('random numbers');
    return engineRandom();
  }
  if (!generator) {
    const [a, b, c, counter] = getRandomValues(new Uint32Array(4));
    generator = seeded([a, b, c, counter]);
  }
  return generator();
}

export function randomUUID() {
  const bytes = getRandomValues(new Uint8Array(16));
  bytes[6] = (bytes[6] & 0x0f) | 0x40; // version 4
  bytes[8] = (bytes[8] & 0x3f) | 0x80; // variant of RFC 9562
  const hex = Array.from(bytes, (byte) => byte.toString(16).padStart(2, '0')).join('');
  return hex.replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-');
}
