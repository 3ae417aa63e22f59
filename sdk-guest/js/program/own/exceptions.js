// Makes an exception of the process again, with the nearest class that the sandbox has.

import { decoded } from '../../outside/values.js';
import { variables } from '../source.js';

/** @typedef {{ data: unknown, classes?: string[], cause?: Thrown }} Thrown */

/** @type {Function[]} */
const known = [RangeError, ReferenceError, SyntaxError, TypeError, URIError];

/** @param {string} name Returns a class in place of one that an outside module exports. */
export function errorClass(name) {
  const type = Object.defineProperty(class extends Error {}, 'name', { value: name });
  known.push(type);
  return type;
}

/** @type {(name: string) => any[]} */
const classesNamed = (name) => [
  ...known.filter((type) => type.name === name),
  ...[...variables].filter(([key]) => key.endsWith(`:${name}`)).map(([, { get }]) => get()),
];

/** @type {(thrown: Thrown) => unknown} */
export function exceptionOf({ data, classes, cause }) {
  const fields = decoded(data);
  if (!classes) return fields;
  const type =
    classes.flatMap(classesNamed).find((one) => one?.prototype instanceof Error) ?? Error;
  const error = Object.assign(
    new Error(fields.message, cause && { cause: exceptionOf(cause) }),
    fields,
  );
  return Object.setPrototypeOf(error, type.prototype);
}
