// Programs and libraries import much that they never use. So what is missing fails only when it is used.

import { warnOnce } from './activation.js';
import { atEnd } from './ending.js';
import { NATIVE_LINE, outsideLine, worksOutside } from './own/advice.js';
import { isBuilding } from './snapshot.js';
import { isServer, program } from './source.js';

/** @param {string} problem The build does not see what a package imports, so the stack then shows the user's file. */
function withAdvice(problem) {
  if (isBuilding() || isServer() || problem.includes('is not installed')) return problem;
  if (!worksOutside(problem)) return `${problem}. ${NATIVE_LINE}`;
  const stack = String(new Error().stack);
  const files = program.sources.filter(
    (path) => path !== program.source && stack.includes(`(${path}:`),
  );
  return `${problem}. ${program.own.advice ?? outsideLine(files, program.source)}. ${NATIVE_LINE}`;
}

/** @param {string} message A framework may show an error only to the model, so success ends with a warning. */
function warnIfCaught(message) {
  if (!isBuilding()) atEnd(() => warnOnce(`the program has caught this error: ${message}`));
}

/** @type {(problem: string, Kind?: new (message: string) => Error) => Error} */
export function absence(problem, Kind = Error) {
  const message = withAdvice(problem);
  warnIfCaught(message);
  return Object.assign(new Kind(message), { code: 'ENOSYS' });
}

/** The messages for a global of Node that is missing, and for a module that cannot be loaded. */
const GAP =
  /^(Intl|WebAssembly|(Broadcast|Message)Channel|(Dec|C)ompressionStream) is not defined|^(\S+ cannot work in the sandbox|the sandbox (cannot run|has no hash)|the build cannot see|Dynamic require of)/;

/** @param {Error} error A new one. If it comes from a gap of the sandbox, it gets the same treatment as an `absence`. */
export function explainGap(error) {
  const { value } = Object.getOwnPropertyDescriptor(error, 'message') ?? {};
  if (isBuilding() || isServer() || typeof value !== 'string') return;
  if (!GAP.test(value) || value.includes(NATIVE_LINE)) return;
  error.message = `${value}${error instanceof ReferenceError ? ' in the sandbox' : ''}. ${NATIVE_LINE}`;
  warnIfCaught(error.message);
}

/** @type {WeakSet<object>} */
const placeholders = new WeakSet();

/** @type {(value: object) => boolean} */
export const isPlaceholder = (value) => placeholders.has(value);

/**
 * Returns a stand-in for a package, and for all of its parts. It can be passed around and be the base of a
 * class, but calling it or making a value of it throws.
 *
 * @param {string} message
 * @returns {any}
 */
export function placeholder(message) {
  function absent() {
    throw absence(message);
  }
  /** @type {(target: any, name: string | symbol) => unknown} */
  function get(target, name) {
    if (name === Symbol.toPrimitive || name === Symbol.iterator || name === Symbol.asyncIterator)
      return absent;
    const isProbe = typeof name === 'symbol' || ['then', '__esModule', 'prototype'].includes(name);
    return isProbe || Object.hasOwn(target, name) ? target[name] : standIn;
  }
  // The bundler copies a module into an object with the same prototype, where the imported names are then found.
  const parts = new Proxy({}, { get });
  const standIn = new Proxy(absent, { get, getPrototypeOf: () => parts });
  placeholders.add(standIn);
  return standIn;
}

/**
 * Returns the exports of a module of Node.
 *
 * @param {string} name
 * @param {any} own What the sandbox has of it.
 * @param {string[]} functions The functions that it has in Node.
 * @param {string} [advice] It continues the message.
 */
export function completed(name, own, functions, advice = '') {
  const exports = own.default ?? (typeof own === 'function' ? own : { ...own });
  for (const key of functions) {
    exports[key] ??= function absent() {
      throw absence(`the sandbox does not have ${key} of node:${name}${advice}`);
    };
  }
  return exports;
}
