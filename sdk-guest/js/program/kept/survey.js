// Notes everything that the program's variables lead to, and finds what has changed in it. Each start makes
// the same objects, so a path names one in every event.

import { LOCAL } from '../naming.js';
import { variables } from '../source.js';
import { isObject } from './encoding.js';
import { accessOf, privateFieldsOf } from './private.js';

/**
 * A collection, the fields of an object, or the variables.
 *
 * @typedef {{ content: any, before: Map<any, unknown>, isOwn: boolean }} Holder
 */

/** @type {(value: unknown) => boolean} */
export const isCollection = (value) =>
  value !== variables && (Array.isArray(value) || value instanceof Map || value instanceof Set);

/** @type {(collection: any) => number} */
export const sizeOf = (collection) => collection.length ?? collection.size;

/** @type {(content: any) => Map<any, unknown>} It calls no getter. */
export function entriesOf(content) {
  if (content === variables) return new Map([...variables].map(([name, { get }]) => [name, get()]));
  if (isCollection(content))
    return new Map(content instanceof Map ? content : [...content].entries());
  /** @type {Map<unknown, unknown>} */
  const fields = new Map(
    Object.keys(content).map((name) => [
      name,
      Object.getOwnPropertyDescriptor(content, name)?.value,
    ]),
  );
  for (const [name, { value }] of privateFieldsOf(content)) fields.set(name, value);
  return fields;
}

/**
 * @param {boolean} withLibraries Whether it enters the objects of libraries.
 * @param {number} most It looks at so many values, and at a tenth of that in one collection.
 */
export function survey(withLibraries, most) {
  const before = entriesOf(Object.freeze(variables));
  const lasting = new Map([...before].filter(([name]) => !name.startsWith(LOCAL)));
  const classes = new Set(
    [...lasting.values()].filter(
      (value) => typeof value === 'function' && String(value).startsWith('class'),
    ),
  );
  /** @type {Map<string, Holder>} */
  const holders = new Map([['', { content: variables, before, isOwn: true }]]);
  /** @type {Array<[path: string, isChanged: () => boolean, why: string]>} What cannot be kept. */
  const unseen = [];
  const [objects, seen] = [new Map(), new Set()];
  /** @type {Map<string, unknown>} The private fields come last, so that an object keeps its public path. */
  const hidden = new Map();
  let room = most;

  /** @type {(path: string, value: any, outer: Holder) => unknown} */
  function visit(path, value, outer) {
    if (ArrayBuffer.isView(value) || (typeof value === 'function' && !classes.has(value))) return;
    const size = isCollection(value) ? sizeOf(value) : 0;
    if (size > most / 10)
      return unseen.push([path, () => sizeOf(value) !== size, 'it is too large']);
    const kind = classes.has(value) ? value : (Object.getPrototypeOf(value)?.constructor ?? Object);
    const isOwn = kind === Object || isCollection(value) ? outer.isOwn : classes.has(kind);
    if (!isOwn && !withLibraries) return;
    const holder = { content: value, before: entriesOf(value), isOwn };
    holders.set(path, holder);
    room -= holder.before.size;
    if (accessOf(value) && (isCollection(value) || privateFieldsOf(value).size === 0))
      unseen.push([path, () => true, 'its fields with # are private']);
  }

  /** @param {Map<string, unknown>} roots */
  function explore(roots) {
    /** @type {Array<[string, Holder]>} */
    const queue = [['', { content: variables, before: roots, isOwn: true }]];
    for (const [outer, holder] of queue) {
      const fields = privateFieldsOf(holder.content);
      for (const [key, value] of holder.before) {
        if (!isObject(value) || isObject(key) || seen.has(value) || room < 0) continue;
        const path = outer ? `${outer}.${String(key)}` : String(key);
        if (fields.has(key)) {
          hidden.set(path, value);
          continue;
        }
        seen.add(value);
        objects.set(path, value);
        try {
          visit(path, value, holder);
        } catch {
          // A proxy runs code of its own.
        }
        const inner = holders.get(path);
        if (inner) queue.push([path, inner]);
        if ((room -= 1) < 0) unseen.push([path, () => true, 'the program has too many objects']);
      }
    }
  }

  explore(lasting);
  // An object gets the path that is the likeliest to exist again. A caller notes it later than the function that made it.
  for (const root of [...before].reverse()) if (!lasting.has(root[0])) explore(new Map([root]));
  for (const root of hidden) explore(new Map([root]));
  return { objects, holders, unseen };
}
