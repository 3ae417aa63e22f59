// Objects of a program as JSON. Each one becomes a list that begins with its kind.

import { loaded } from '../libraries.js';

/** @type {(value: unknown) => value is Record<string, any>} */
export const isObject = (value) =>
  value !== null && (typeof value === 'object' || typeof value === 'function');

/** @param {Map<string, any>} objects Returns the prototypes of the program's classes and its imported ones, by name. */
function prototypesOf(objects) {
  const exported = [...loaded.values()].flatMap((library) => {
    try {
      return Object.values(library ?? {});
    } catch {
      return [];
    }
  });
  const classes = [...exported, ...objects.values()].filter((one) => typeof one === 'function');
  return new Map(classes.map(({ name, prototype }) => [name, prototype]));
}

/** @param {Map<string, any>} objects Those that the program makes at each start, by their paths. */
export function encoder(objects) {
  const paths = new Map([...objects].map(([path, object]) => [object, path]));
  /** @type {Map<string, object> | undefined} */
  let prototypes;
  /** @type {(value: any, outer?: unknown[]) => unknown} Throws for what cannot be kept. */
  function encode(value, outer = []) {
    if (value === undefined) return ['undefined'];
    if (typeof value === 'bigint') return ['bigint', String(value)];
    if (typeof value === 'number' && !Number.isFinite(value)) return ['number', String(value)];
    if (!isObject(value)) return value;
    if (paths.has(value)) return ['at', paths.get(value)];
    if (outer.includes(value)) throw new Error('it contains itself');
    const inner = (/** @type {unknown} */ item) => encode(item, [...outer, value]);
    const prototype = Object.getPrototypeOf(value);
    if (prototype === Date.prototype) return ['date', value.getTime()];
    if (Array.isArray(value)) return ['array', ...value.map(inner)];
    if (prototype === Set.prototype) return ['set', ...[.../** @type {any} */ (value)].map(inner)];
    if (prototype === Map.prototype) return ['map', ...[.../** @type {any} */ (value)].map(inner)];
    const name = prototype && prototype !== Object.prototype ? prototype.constructor.name : '';
    if (name && (prototypes ??= prototypesOf(objects)).get(name) !== prototype)
      throw new Error(`it holds an object of the type ${name}`);
    // Nothing can read private fields.
    if (name && /#[\w$]+\s*[=;]|__private(Add|Set)/.test(String(prototype.constructor)))
      throw new Error(`the class ${name} has private fields`);
    return ['object', name, ...Object.entries(value).map(inner)];
  }
  return encode;
}

/** @param {Map<string, any>} objects The result throws the name of an object or a class that the program no longer has. */
export function decoder(objects) {
  /** @type {Map<string, object> | undefined} */
  let prototypes;
  /** @type {(map: Map<string, any>, key: string) => any} */
  const find = (map, key) => {
    if (!map.has(key)) throw new Error(key);
    return map.get(key);
  };
  /** @type {(given: any) => any} */
  function decode(given) {
    if (!Array.isArray(given)) return given;
    const [kind, ...rest] = given;
    const items = rest.map((item) => decode(item));
    if (kind === 'at') return find(objects, items[0]);
    if (kind === 'bigint') return BigInt(items[0]);
    if (kind === 'number') return Number(items[0]);
    if (kind === 'date') return new Date(items[0]);
    if (kind === 'array') return items;
    if (kind === 'set') return new Set(items);
    if (kind === 'map') return new Map(items);
    if (kind !== 'object') return undefined;
    const fields = Object.fromEntries(items.slice(1));
    if (!items[0]) return fields;
    return Object.setPrototypeOf(fields, find((prototypes ??= prototypesOf(objects)), items[0]));
  }
  return decode;
}
