// Converts between the values of the SDK and their JSON on the channel. `values.js` describes the types.

import { isUtf8 } from 'node:buffer';

/** @type {(name: string) => string} */
export const pascal = (name) => name.replace(/(?:^|-)(.)/g, (_, letter) => letter.toUpperCase());

/** @type {(name: string, separator?: string) => string} */
export const lower = (name, separator = '-') =>
  name.replace(/(?<=.)[A-Z]/g, `${separator}$&`).toLowerCase();

/** @type {(bytes: Buffer) => { text: string } | { base64: string }} */
export const packed = (bytes) =>
  isUtf8(bytes) ? { text: bytes.toString() } : { base64: bytes.toString('base64') };

/** @type {(value: any, type: any) => any} */
export function toWire(value, type) {
  if (value == null) return null;
  if (type === 'string') return value.toWellFormed();
  if (type.option) return toWire(value, type.option);
  if (type.enum) return pascal(value);
  if (type.list || type.tuple)
    return Array.from(value, (item, index) => toWire(item, type.list ?? type.tuple[index]));
  if (type.variant) {
    const inner = type.variant[value.tag];
    return inner ? { [pascal(value.tag)]: toWire(value.val, inner) } : pascal(value.tag);
  }
  if (!type.record) return value;
  // Only the bodies of HTTP are fields with bytes.
  const fields = Object.entries(type.record).map(([name, inner]) => [
    lower(name, '_'),
    inner.list === 'u8' ? packed(Buffer.from(value[name])) : toWire(value[name], inner),
  ]);
  return Object.fromEntries(fields);
}

/** @type {(value: any, type: any) => any} */
export function fromWire(value, type) {
  if (value === null || !type) return value;
  if (type.option) return fromWire(value, type.option);
  if (type.enum) return lower(value);
  if (type.list === 'u8')
    return new Uint8Array(
      'base64' in value ? Buffer.from(value.base64, 'base64') : Buffer.from(value.text ?? value),
    );
  if (type.list || type.tuple)
    return Array.from(value, (item, index) => fromWire(item, type.list ?? type.tuple[index]));
  if (type.variant) {
    if (typeof value === 'string') return { tag: lower(value) };
    const [[name, inner]] = Object.entries(value);
    return { tag: lower(name), val: fromWire(inner, type.variant[lower(name)]) };
  }
  if (!type.record) return value;
  const fields = Object.entries(type.record);
  return Object.fromEntries(
    fields.map(([name, inner]) => [name, fromWire(value[lower(name, '_')], inner)]),
  );
}

/** @type {(result: any, type: any) => any} Returns or throws as an import of a component does. */
export function returned(result, type) {
  if (result?.Err === undefined)
    return type && fromWire(result?.Ok === undefined ? result : result.Ok, type);
  const payload = fromWire(result.Err, typeof result.Err === 'object' && { variant: {} });
  throw Object.assign(new Error(payload.val ?? payload), { payload });
}

/** @type {(...names: string[]) => Record<string, string>} */
const texts = (...names) => Object.fromEntries(names.map((name) => [name, 'string']));

const MESSAGE = {
  ...texts('topic', 'contentType'),
  data: { variant: { text: 'string', binary: { list: 'u8' } } },
  extensions: { list: { list: 'string' } },
};
const RETRY = { record: { reason: 'string', afterMs: 'u32' } };

/** The parameter and the result of `handle`. */
export const EVENT = { record: { ...MESSAGE, ...texts('id', 'source', 'flow', 'cause', 'time') } };
export const OUTCOME = {
  variant: {
    ok: { list: { record: { ...MESSAGE, delayMs: 'u32' } } },
    err: { variant: { reject: 'string', retry: RETRY } },
  },
};
