// The globals that the engine lacks, or that cannot work in a component without help.
//
// The engine loads all modules when the component is built, and keeps the state of that moment.
// Each activation starts from this state. So random numbers and clocks must come from the host,
// once an activation runs.

import { getRandomBytes } from 'wasi:random/random';
import { log } from '../index.js';
import { queueMicrotask } from './jobs.js';
import { warnOfLocales } from './locale.js';
import { clearTimer, isLoading, setTimer } from './loop.js';
import { Promise } from './promise.js';
import { seeded } from './random.js';
import { installStackTraces } from './stack.js';
import { structuredClone } from './clone.js';
import { TextDecoder, TextEncoder } from './text.js';

installStackTraces();
warnOfLocales(isLoading);

// The seed of the engine is the same in every activation.
const engineRandom = Math.random;
let random;
Math.random = () => {
  if (isLoading()) return engineRandom();
  random ??= seeded(new Uint32Array(getRandomBytes(16).slice().buffer));
  return random();
};

const crypto = {
  getRandomValues(array) {
    new Uint8Array(array.buffer, array.byteOffset, array.byteLength).set(
      getRandomBytes(array.byteLength),
    );
    return array;
  },
  randomUUID() {
    const bytes = getRandomBytes(16);
    bytes[6] = (bytes[6] & 0x0f) | 0x40; // version 4
    bytes[8] = (bytes[8] & 0x3f) | 0x80; // variant of RFC 9562
    const hex = Array.from(bytes, (byte) => byte.toString(16).padStart(2, '0')).join('');
    return hex.replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-');
  },
};

// The clock of the engine starts when the component is built.
const engineNow = performance.now.bind(performance);
let start;
const clock = {
  now() {
    start ??= engineNow();
    return engineNow() - start;
  },
};

const print =
  (level) =>
  (...values) => {
    if (!isLoading()) log[level](values.map(show).join(' '));
  };

function show(value) {
  if (typeof value === 'string') return value;
  if (value instanceof Error) return value.stack;
  try {
    return JSON.stringify(value, plain) ?? String(value);
  } catch {
    return String(value); // a cycle
  }
}

/** Replaces values that JSON does not have. */
function plain(_, value) {
  if (typeof value === 'bigint' || value instanceof Error) return String(value);
  if (value instanceof Map) return Object.fromEntries(value);
  return value instanceof Set || ArrayBuffer.isView(value) ? [...value] : value;
}

const console = {
  trace: print('trace'),
  debug: print('debug'),
  log: print('info'),
  info: print('info'),
  warn: print('warn'),
  error: print('error'),
};

async function fromAsync(items, change = (item) => item) {
  const array = [];
  for await (const item of items) array.push(await change(item, array.length));
  return array;
}

Object.defineProperty(Array, 'fromAsync', { value: fromAsync, configurable: true, writable: true });

const globals = {
  Promise,
  TextDecoder,
  TextEncoder,
  clearInterval: clearTimer,
  clearTimeout: clearTimer,
  console,
  crypto,
  performance: clock,
  queueMicrotask,
  setInterval: (callback, ms, ...given) => setTimer(callback, ms, given, true),
  setTimeout: (callback, ms, ...given) => setTimer(callback, ms, given, false),
  structuredClone,
};
for (const [name, value] of Object.entries(globals)) {
  Object.defineProperty(globalThis, name, { value, configurable: true, writable: true });
}
