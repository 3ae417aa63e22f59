// `keep = ["variables"]`: finds the changes in everything that the program's variables lead to, and repeats
// them in the next event of the thread. Each start makes the same objects, so a path names one in every event.

import { load, store } from '../../frameworks/stored.js';
import { activation, warnOnce } from '../activation.js';
import { atEnd } from '../ending.js';
import { keptPrefix } from '../lending.js';
import { program, variables } from '../source.js';
import { decoder, encoder, isObject } from './encoding.js';

/** The most objects that are watched: to keep them, and only for a warning. */
const [OBJECTS_MAX, GLANCE] = [50_000, 2000];

/**
 * A collection, the fields of an object, or the variables.
 *
 * @typedef {{ content: any, before: Map<unknown, unknown>, isOwn: boolean }} Holder
 * @typedef {[path: string, key: unknown, value: unknown]} Change Without a key, the value has all items.
 */

/** @type {(value: unknown) => boolean} */
const isCollection = (value) =>
  Array.isArray(value) || value instanceof Map || value instanceof Set;

/** @type {(content: any) => Map<unknown, unknown>} It calls no getter. */
function entriesOf(content) {
  if (content === variables) return new Map([...variables].map(([name, { get }]) => [name, get()]));
  if (isCollection(content))
    return new Map(content instanceof Map ? content : [...content].entries());
  const fields = Object.entries(Object.getOwnPropertyDescriptors(content));
  return new Map(fields.map(([name, { value }]) => [name, value]));
}

/** @type {(withLibraries: boolean, most: number) => { objects: Map<string, any>, holders: Map<string, Holder> }} */
function survey(withLibraries, most) {
  const before = entriesOf(variables);
  const classes = new Set(
    [...before.values()].map((value) => typeof value === 'function' && value),
  );
  /** @type {Map<string, Holder>} */
  const holders = new Map([['', { content: variables, before, isOwn: true }]]);
  const [objects, seen] = [new Map(), new Set()];
  for (const [outer, holder] of holders) {
    for (const [key, value] of holder.before) {
      if (!isObject(value) || isObject(key) || seen.has(value) || seen.size >= most) continue;
      const path = outer ? `${outer}.${String(key)}` : String(key);
      seen.add(value);
      objects.set(path, value);
      if (typeof value === 'function' || ArrayBuffer.isView(value)) continue;
      const kind = Object.getPrototypeOf(value)?.constructor ?? Object;
      const isOwn = kind === Object || isCollection(value) ? holder.isOwn : classes.has(kind);
      if (isOwn || withLibraries)
        holders.set(path, { content: value, before: entriesOf(value), isOwn });
    }
  }
  return { objects, holders };
}

/** @type {(path: string, holder: Holder) => Change[]} */
function changesOf(path, { content, before, isOwn }) {
  const now = entriesOf(content);
  const keys =
    content === variables ? [...before.keys()] : [...new Set([...before.keys(), ...now.keys()])];
  const changed = keys.filter((key) => !Object.is(before.get(key), now.get(key)));
  if (content !== variables && isCollection(content))
    return changed.length > 0 && (isOwn || Array.isArray(content))
      ? [[path, null, [...content]]]
      : [];
  // The other fields of a library's object describe connections and work in progress.
  const isList = (/** @type {unknown} */ key) =>
    [before, now].every((each) => Array.isArray(each.get(key)));
  // A constant with a new value belongs to a later call of its function.
  const isKept = (/** @type {any} */ key) =>
    content === variables ? variables.get(key)?.set : isOwn || isList(key);
  return changed.filter(isKept).map((key) => [path, key, now.get(key)]);
}

/** @type {(content: any, key: any, value: any) => void} */
function apply(content, key, value) {
  if (content === variables) return variables.get(key)?.set?.(value);
  if (key !== null && value === undefined) return void delete content[key];
  if (key !== null)
    return void Object.defineProperty(content, key, {
      value,
      writable: true,
      enumerable: true,
      configurable: true,
    });
  if (Array.isArray(content)) return void content.splice(0, content.length, ...value);
  content.clear();
  for (const item of value) {
    if (content instanceof Map) content.set(item[0], item[1]);
    else content.add(item);
  }
}

/**
 * Repeats the changes of the earlier events, and keeps all changes at the end. Returns whether there were any.
 *
 * @param {boolean} withLibraries False for an entry whose state is lent.
 */
export function continueVariables(withLibraries) {
  if (!activation.event?.thread) return false;
  const prefix = keptPrefix('variables');
  if (!prefix) {
    if (!program.usesMemory) warnOfGrowth();
    return false;
  }
  const { objects, holders } = survey(withLibraries, OBJECTS_MAX);
  /** @type {Change[] | undefined} */
  const stored = load(prefix);
  try {
    const decode = decoder(objects);
    const changes = (stored ?? []).map(([path, key, value]) => [
      path ? decode(['at', path]) : variables,
      key,
      decode(value),
    ]);
    for (const [content, key, value] of changes) apply(content, key, value);
  } catch (/** @type {any} */ error) {
    warnOnce(`the program forgets the earlier turns, because it no longer has ${error.message}`);
  }
  atEnd(() => {
    const kept = encoded(
      objects,
      [...holders].flatMap(([path, holder]) => changesOf(path, holder)),
    );
    if (kept.length > 0 || stored) store(prefix, kept);
  });
  return Boolean(stored);
}

/** @type {(objects: Map<string, any>, changes: Change[]) => Change[]} Warns about those that cannot be kept. */
function encoded(objects, changes) {
  const encode = encoder(objects);
  /** @type {Change[]} */
  const kept = [];
  for (const [path, key, value] of changes) {
    try {
      kept.push([path, key, encode(value)]);
    } catch (/** @type {any} */ error) {
      const name = [path, key].filter(Boolean).join('.');
      warnOnce(`the next event starts without the change of \`${name}\`, because ${error.message}`);
    }
  }
  // A flag must not claim that something is ready which is not.
  return kept.length < changes.length
    ? kept.filter(([, , value]) => typeof value !== 'boolean')
    : kept;
}

function warnOfGrowth() {
  const { holders } = survey(false, GLANCE);
  atEnd(() => {
    const grown = [...holders].find(
      ([path, { content, before }]) => path && entriesOf(content).size > before.size,
    );
    if (!grown) return;
    warnOnce(
      `the program forgets what it has added to \`${grown[0]}\`; to keep it for the thread, ` +
        'add `keep = ["variables"]` and `memory = ["thread/*"]`',
    );
  });
}
