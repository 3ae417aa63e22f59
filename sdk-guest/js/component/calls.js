// Calls between this component and others.
//
// The engine reads and returns a `u32` or `u64` as a signed number, rounds one of 64 bits, and stops at half of a surrogate pair.

import { printStack, SHOW_STACK_ID } from '../stacks.js';
import { argumentsOf, check, Inexact, resultOf } from '../values.js';

function toEngine(value, type, must) {
  check(value, type, must);
  if (type === 'u32') return value | 0;
  return type === 'string' ? value.toWellFormed() : value;
}

/** @type {(value: any, type: string, must: Function) => unknown} */
function fromEngine(value, type, must) {
  if (type === 'u32') return value >>> 0;
  if (type !== 'u64' && type !== 's64') return value;
  const number = type === 'u64' && value < 0 ? value + 2 ** 64 : value;
  const form = 'exact in JavaScript, so below 2 ** 53 or declared as a string in the WIT';
  return Number.isSafeInteger(number) ? number : must(form, number, '', Inexact);
}

/** Returns a function of another component, which checks its arguments. */
export const imported = (name, types, call) =>
  function checked(...given) {
    const result = call.apply(this, argumentsOf(name, types, given, toEngine));
    if (name === 'start' && types.result === 'u64' && result === SHOW_STACK_ID) {
      printStack();
      return result;
    }
    return resultOf(name, types, result, fromEngine);
  };

/** Returns a class of another component, whose functions check their arguments. */
export function importedClass(name, { create, methods, statics }, type) {
  for (const [owner, functions] of [
    [type.prototype, methods],
    [type, statics],
  ]) {
    for (const [key, types] of Object.entries(functions))
      owner[key] = imported(`${name}.${key}`, types, owner[key]);
  }
  return new Proxy(type, {
    construct: (_, given) => new type(...argumentsOf(`new ${name}`, create, given, toEngine)),
  });
}

/** Returns a function of the author for other components. `call` returns its result at once. */
export const exported =
  (name, types, call) =>
  (...given) =>
    resultOf(name, types, call(...argumentsOf(name, types, given, fromEngine)), toEngine);
