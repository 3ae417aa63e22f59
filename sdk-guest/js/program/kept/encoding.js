// Objects of a program as JSON. Each one becomes a list that begins with its kind.

import { loaded } from '../libraries.js';
import { optionsOfClient } from './clients.js';
import { factories, scopes } from './closures.js';
import { accessOf } from './private.js';

/** @typedef {Map<string, any>} Objects Those that the program makes at each start, by their paths. */

/** @type {Record<string, any>} */
const COLLECTIONS = { Array, Map, Set };

/** @type {(value: unknown) => value is Record<string, any>} */
export const isObject = (value) =>
  value !== null && (typeof value === 'object' || typeof value === 'function');

/** @param {Objects} objects Returns the prototypes of the program's classes and its imported ones, by name. */
function prototypesOf(objects) {
  const exported = [...loaded.values()].flatMap((library) => {
    try {
      return Object.values(library ?? {});
    } catch {
      return [];
    }
  });
  const classes = [...exported, ...objects.values()].filter(
    (one) => typeof one === 'function' && one.prototype,
  );
  return new Map(classes.map(({ name, prototype }) => [name, prototype]));
}

/**
 * The result throws for a value that cannot be kept, and is then as it was before.
 *
 * @param {Objects} objects
 * @param {Map<Promise<unknown>, unknown[]>} promises Those that it has met. The list gets the value of a fulfilled
 *   one a moment later, so the result counts only if this map has not grown.
 */
export function encoder(objects, promises) {
  const paths = new Map([...objects].map(([path, object]) => [object, path]));
  /** @type {Map<unknown, number>} The number of each new object. */
  const seen = new Map();
  /** @type {Map<string, object> | undefined} */
  let prototypes;
  /** @param {Promise<unknown>} promise */
  function valueOf(promise) {
    const known = promises.get(promise);
    if (known?.length === 0) throw new Error('it holds a promise that is not fulfilled');
    if (known) return known[0];
    promises.set(promise, []);
    promise.then(
      (value) => promises.set(promise, [value]),
      () => {},
    );
    return undefined;
  }
  /** @type {(value: any) => unknown} */
  function encode(value) {
    if (value === undefined) return ['undefined'];
    if (typeof value === 'bigint') return ['bigint', String(value)];
    if (typeof value === 'number' && !Number.isFinite(value)) return ['number', String(value)];
    if (!isObject(value)) return value;
    if (paths.has(value)) return ['at', paths.get(value)];
    if (seen.has(value)) return ['same', seen.get(value)];
    const prototype = Object.getPrototypeOf(value) ?? Object.prototype;
    if (prototype === Date.prototype) return ['date', value.getTime()];
    if (value instanceof Promise) return ['promise', encode(valueOf(value))];
    const scope = scopes.get(value);
    if (scope) {
      const given = encode(scope.given());
      seen.set(value, seen.size);
      // A method that is still the factory's needs only its name.
      const fields = Object.entries(value).map(([key, field]) =>
        typeof field === 'function' && field === scope.first[key] ? [key] : [key, field],
      );
      return ['made', scope.factory, given, encode(scope.get()), encode(fields)];
    }
    const { name } = prototype.constructor;
    const options = optionsOfClient(value);
    // A class of the program may have added to its client.
    const isClient = options && !paths.has(prototype.constructor);
    if (isClient && (prototypes ??= prototypesOf(objects)).get(name) === prototype)
      return ['client', name, encode(options)];
    seen.set(value, seen.size);
    /** @type {(pairs: Iterable<unknown[]>) => unknown[]} */
    const flat = (pairs) => [...pairs].flatMap((pair) => pair.map(encode));
    if (prototype === Map.prototype) return [name, ...flat(/** @type {any} */ (value))];
    if (prototype === COLLECTIONS[name]?.prototype)
      return [name, ...[.../** @type {any} */ (value)].map(encode)];
    if (prototype === Object.prototype) return ['object', '', ...flat(Object.entries(value))];
    const isBuiltIn = [Array, Date, Error, Map, Set].some((kind) => value instanceof kind);
    if (isBuiltIn || (prototypes ??= prototypesOf(objects)).get(name) !== prototype)
      throw new Error(`it holds an object of the type ${name}`);
    // Only the constructor can create private fields, and it may act.
    if (accessOf(value) || /#[\w$]+\s*[=;]/.test(String(prototype.constructor)))
      throw new Error(`the class ${name} has private fields`);
    return ['object', name, ...flat(Object.entries(value))];
  }
  return (/** @type {unknown} */ value) => {
    const before = seen.size;
    try {
      return encode(value);
    } catch (error) {
      for (const [object, number] of seen) if (number >= before) seen.delete(object);
      throw error;
    }
  };
}

/** @type {(owner: object, key: PropertyKey, value: unknown) => unknown} It calls no setter. */
export const setField = (owner, key, value) =>
  Object.defineProperty(owner, key, {
    value,
    writable: true,
    enumerable: true,
    configurable: true,
  });

/** @param {Objects} objects The result throws the name of an object or a class that the program no longer has. */
export function decoder(objects) {
  /** @type {unknown[]} */
  const seen = [];
  /** @type {Map<string, object> | undefined} */
  let prototypes;
  /** @type {(map: Map<string, any>, key: string) => any} */
  const find = (map, key) => {
    if (!map.has(key)) throw new Error(key);
    return map.get(key);
  };
  /** @type {(parts: any[]) => object} */
  function remade([, factory, given, variables, fields]) {
    const value = find(factories, factory)(...decode(given));
    seen.push(value);
    scopes.get(value)?.set(decode(variables));
    for (const key of Object.keys(value)) if (typeof value[key] !== 'function') delete value[key];
    for (const [key, ...field] of decode(fields))
      if (field.length > 0) setField(value, key, field[0]);
    return value;
  }
  /** @type {(given: any) => any} */
  function decode(given) {
    if (!Array.isArray(given)) return given;
    const [kind, first] = given;
    if (kind === 'at') return find(objects, first);
    if (kind === 'same') return seen[first];
    if (kind === 'bigint') return BigInt(first);
    if (kind === 'number') return Number(first);
    if (kind === 'date') return new Date(first);
    if (kind === 'promise') return Promise.resolve(decode(first));
    if (kind === 'undefined') return undefined;
    if (kind === 'made') return remade(given);
    if (kind === 'client')
      return new (find((prototypes ??= prototypesOf(objects)), first).constructor)(
        decode(given[2]),
      );
    const isFields = kind === 'object';
    const prototype =
      isFields && first ? find((prototypes ??= prototypesOf(objects)), first) : Object.prototype;
    const value = isFields ? Object.create(prototype) : new COLLECTIONS[kind]();
    seen.push(value);
    const items = given.slice(isFields ? 2 : 1).map(decode);
    items.forEach((item, index) => {
      if (kind === 'Array') value.push(item);
      else if (kind === 'Set') value.add(item);
      else if (index % 2 === 1 && isFields) setField(value, items[index - 1], item);
      else if (index % 2 === 1) value.set(items[index - 1], item);
    });
    return value;
  }
  return decode;
}
