// Reaches the fields with `#`, through the method that `build/program/variables.js` adds to their class.

import { PRIVATE } from '../naming.js';

/** @type {(object: object) => Function | undefined} */
export const accessOf = (object) => Object.getPrototypeOf(object)?.[Symbol.for(PRIVATE)];

/** @type {(object: object) => Map<unknown, { value: unknown, set: (value: unknown) => void }>} */
export function privateFieldsOf(object) {
  try {
    return new Map(Object.entries(accessOf(object)?.call(object) ?? {}));
  } catch {
    // A proxy lacks the private fields of its target.
    return new Map();
  }
}
