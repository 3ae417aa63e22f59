// Values between the sandbox and the process, as JSON. What JSON lacks is `{ "$type": TAG, "value": … }`.
// Both sides use this module, and a tag can only name a type from its table.

const ARRAYS = [
  Uint8Array,
  Uint8ClampedArray,
  Int8Array,
  Uint16Array,
  Int16Array,
  Uint32Array,
  Int32Array,
  Float32Array,
  Float64Array,
];

/** @type {(text: string) => ArrayBuffer} */
const bytesIn = (text) => new Uint8Array(Buffer.from(String(text), 'base64')).buffer;

/** @type {Record<string, (value: any) => unknown>} */
const READERS = {
  undefined: () => undefined,
  number: Number,
  bigint: BigInt,
  string: (text) => String(JSON.parse(text)),
  Date: (text) => new Date(text ?? NaN),
  URL: (text) => new URL(text),
  Map: (pairs) => new Map(decoded(pairs)),
  Set: (items) => new Set(decoded(items)),
  Object: (pairs) => Object.fromEntries(decoded(pairs)),
  Buffer: (text) => Buffer.from(bytesIn(text)),
  ArrayBuffer: bytesIn,
  ...Object.fromEntries(
    ARRAYS.map((Type) => [Type.name, (/** @type {string} */ text) => new Type(bytesIn(text))]),
  ),
};

/** @type {(object: object, change: (value: any, key: string) => unknown) => Record<string, any>} */
export const mapValues = (object, change) =>
  Object.fromEntries(Object.entries(object).map(([key, value]) => [key, change(value, key)]));

/** @type {(value: any) => boolean} Whether it has only fields. A class without methods counts, such as that of a row. */
export function isRecord(value) {
  if (typeof value !== 'object' || value === null) return false;
  const parent = Object.getPrototypeOf(value);
  if (parent === null || parent === Object.prototype) return true;
  return Reflect.ownKeys(parent).every((key) => key === 'constructor') && isRecord(parent);
}

/**
 * Throws a TypeError if the value is no data.
 *
 * @param {any} value
 * @param {string} place Its name in the error.
 * @param {object[]} owners The objects around it.
 * @returns {any}
 */
export function encoded(value, place, owners = []) {
  /** @type {($type: string, content?: unknown) => object} */
  const tagged = ($type, content) => ({ $type, value: content });
  if (value === null || typeof value === 'boolean') return value;
  if (value === undefined) return { $type: 'undefined' };
  if (typeof value === 'string')
    return value.isWellFormed() ? value : tagged('string', JSON.stringify(value));
  if (Number.isFinite(value)) return value;
  if (['number', 'bigint'].includes(typeof value)) return tagged(typeof value, String(value));
  if (typeof value !== 'object') throw noData(`${place} is a ${typeof value}`);
  if (owners.includes(value)) throw noData(`${place} contains itself`);

  const inner = [...owners, value];
  if (Array.isArray(value))
    return Array.from(value, (item, index) => encoded(item, `${place}[${index}]`, inner));
  if (isRecord(value)) {
    const fields = mapValues(value, (field, key) => encoded(field, `${place}.${key}`, inner));
    return '$type' in fields ? tagged('Object', Object.entries(fields)) : fields;
  }
  if (value instanceof Date) return tagged('Date', value.toJSON());
  if (value instanceof URL) return tagged('URL', value.href);
  if (value instanceof Map) return tagged('Map', encoded([...value], place, inner));
  if (value instanceof Set) return tagged('Set', encoded([...value], place, inner));
  const binary = Buffer.isBuffer(value)
    ? 'Buffer'
    : [ArrayBuffer, ...ARRAYS].find((Type) => value instanceof Type)?.name;
  if (!binary) throw noData(`${place} is an instance of ${value.constructor?.name || 'a class'}`);
  return tagged(
    binary,
    Buffer.from(value.buffer ?? value, value.byteOffset, value.byteLength).toString('base64'),
  );
}

/** @param {string} problem */
const noData = (problem) =>
  new TypeError(
    `${problem}, and only data can cross the border of the sandbox; convert it, or keep all code that uses it on one side`,
  );

/** @type {(data: any) => any} */
export function decoded(data) {
  if (typeof data !== 'object' || data === null) return data;
  if (Array.isArray(data)) return data.map(decoded);
  if (!('$type' in data)) return mapValues(data, decoded);
  if (!Object.hasOwn(READERS, data.$type)) throw new TypeError(`${data.$type} is no type of data`);
  // The rules would read further fields, and the function would not.
  if (Object.keys(data).some((key) => key !== '$type' && key !== 'value'))
    throw new TypeError('a tagged value has further fields');
  return READERS[data.$type](data.value);
}

/** @type {(object: object) => Record<string, any>} Encodes those fields that are data, and leaves out the others. */
export function dataFields(object) {
  const fields = Object.entries(object).flatMap(([key, value]) => {
    try {
      return value === undefined ? [] : [[key, encoded(value, key)]];
    } catch {
      return [];
    }
  });
  return Object.fromEntries(fields);
}

/** @type {(one: any, other: any) => boolean} Compares JSON. The order of keys does not count. */
export function isSame(one, other) {
  if (!one || !other || typeof one !== 'object' || typeof other !== 'object') return one === other;
  return Object.keys({ ...one, ...other }).every((key) => isSame(one[key], other[key]));
}

export const TEXT_BYTES_MAX = 16_000;

/** @param {unknown} value Returns the beginning of a result or an exception, for people. */
export function summaryOf(value) {
  let text;
  try {
    text =
      typeof value === 'object' && !(value instanceof Error)
        ? String(JSON.stringify(value))
        : String(value ?? '');
  } catch {
    text = '(a value that is no JSON)';
  }
  const bytes = Buffer.from(text.slice(0, TEXT_BYTES_MAX + 1));
  return bytes.length > TEXT_BYTES_MAX
    ? `${bytes.toString('utf8', 0, TEXT_BYTES_MAX)}…`
    : text.toWellFormed();
}
