// The values in calls between components. They are checked here, because the engine stops the whole
// component at a wrong value, and no exception says where.
//
// A type is the name of a simple WIT type, or an object with one field, such as `{ list: 'u8' }`.
// `build/bindings.js` writes the types.

import { brief } from './shape.js';

/** The typed arrays that the engine accepts as lists. */
const arrays = {
  u8: Uint8Array,
  u16: Uint16Array,
  u32: Uint32Array,
  u64: BigUint64Array,
  s8: Int8Array,
  s16: Int16Array,
  s32: Int32Array,
  s64: BigInt64Array,
  f32: Float32Array,
  f64: Float64Array,
};

/** A number of another component that JavaScript has rounded. */
export class Inexact extends RangeError {}

/** Returns what a value of a simple type must be, if it is something else. */
function expected(value, type) {
  if (type === 'bool') return typeof value === 'boolean' ? undefined : 'a boolean';
  if (type === 'string') return typeof value === 'string' ? undefined : 'a string';
  if (type === 'char')
    return typeof value === 'string' && [...value].length === 1 ? undefined : 'one character';
  if (type.startsWith('f')) return typeof value === 'number' ? undefined : 'a number';
  if (!Number.isInteger(value)) return 'a whole number';
  const count = 2 ** Number(type.slice(1)); // 256 for u8 and s8
  const isSigned = type.startsWith('s');
  const least = isSigned ? Math.max(-count / 2, Number.MIN_SAFE_INTEGER) : 0;
  const most = Math.min((isSigned ? count / 2 : count) - 1, Number.MAX_SAFE_INTEGER);
  return value < least || value > most ? `from ${least} to ${most}` : undefined;
}

/** Returns a value of a simple type. If it has another type, `must` throws an error. */
export function check(value, type, must) {
  const form = expected(value, type);
  return form ? must(form) : value;
}

/**
 * Returns a copy of a value. It throws a `TypeError` if the value does not have the type.
 *
 * @param place Describes the place of a wrong value. It gets a path such as `items[0].price`.
 * @param simple Converts the values of simple types, as `check` does.
 */
function copy(value, type, path, place, simple) {
  const part = (item, inner, step) => copy(item, inner, path + step, place, simple);
  const must = (form, found = value, step = '', Kind = TypeError) => {
    const problem = found === undefined ? 'is missing' : `must be ${form}, not ${brief(found)}`;
    throw new Kind(`${place(path + step)} ${problem}`);
  };
  const oneOf = (names) => `one of ${names.map((name) => `"${name}"`).join(' ')}`;

  if (typeof type === 'string') return simple(value, type, must);
  const [[form, inner]] = Object.entries(type);
  if (form === 'any') return value;
  if (form === 'option') return value == null ? null : part(value, inner, '');
  if (form === 'enum') return inner.includes(value) ? value : must(oneOf(inner));
  if (form === 'list') {
    if (arrays[inner] && value instanceof arrays[inner]) return value;
    if (!Array.isArray(value)) must('a list');
    return Array.from(value, (item, index) => part(item, inner, `[${index}]`));
  }
  if (form === 'tuple') {
    if (!Array.isArray(value) || value.length !== inner.length)
      must(`a list with ${inner.length} items`);
    return inner.map((item, index) => part(value[index], item, `[${index}]`));
  }

  if (value === null || typeof value !== 'object' || Array.isArray(value)) must('an object');
  if (form === 'resource') return value;
  if (form === 'variant') {
    const { tag, val } = value;
    if (!Object.hasOwn(inner, tag)) must(oneOf(Object.keys(inner)), tag, '.tag');
    return inner[tag] === null ? { tag } : { tag, val: part(val, inner[tag], '.val') };
  }
  const record = {};
  for (const [name, field] of Object.entries(inner)) {
    const given = value[name];
    try {
      record[name] = part(given, field, `.${name}`);
    } catch (error) {
      if (!(error instanceof Inexact)) throw error;
      // The code may never read this field, such as a time in nanoseconds.
      const get = () => {
        throw error;
      };
      Object.defineProperty(record, name, { get, enumerable: true });
    }
  }
  return record;
}

/** Returns the arguments for a function. */
export const argumentsOf = (name, { params }, given, simple = check) =>
  params.map(([param, type], index) => {
    const place = (path) => `${name}: argument ${index + 1} (${path})`;
    return copy(given[index], type, param, place, simple);
  });

/** Returns the result of a function. */
export const resultOf = (name, { result: type }, value, simple = check) =>
  type && copy(value, type, 'the result', (path) => `${name}: ${path}`, simple);
