// The memory of agents. A component imports `manes:memory/memory` only if its author uses this
// module.

import * as host from '#memory';
import { call } from './errors.js';
import { brief } from './shape.js';

/** Most entries that `scan` reads at once. */
const PAGE = 100;

/** Returns the entry with this key. */
export function get(key) {
  const found = call(host.get, key);
  return found ? entryOf(found) : undefined;
}

/** Adds an entry or replaces its value. */
export const put = (key, value, expected) => call(host.put, key, textOf(value), expected);

/** Adds an entry with a new key that begins with `prefix`, and returns the key. */
export const append = (prefix, value) => call(host.append, prefix, textOf(value));

/** Removes an entry. */
export const remove = (key, expected) => call(host.remove, key, expected);

/** Returns all entries whose keys begin with `prefix`, in the order of their keys. */
export function* scan(prefix) {
  const after = (key) => call(host.scan, prefix, key, PAGE);
  for (let page = after(''); page.length > 0; page = after(page.at(-1).key)) {
    yield* page.map(entryOf);
  }
}

/** Returns the entries below `prefix` that have at least one of the words. */
export const search = (prefix, words, limit = 10) =>
  call(host.search, prefix, words, limit).map(({ entry, excerpt }) => ({
    entry: entryOf(entry),
    excerpt,
  }));

/** Adds to a counter. */
export function add(key, amount = 1) {
  if (!Number.isSafeInteger(amount))
    throw new TypeError(`the amount must be a whole number within ±2 ** 53, not ${brief(amount)}`);
  call(host.add, key, amount);
}

/** Adds a text to a set. */
export function addMember(prefix, member) {
  call(host.addMember, prefix, memberOf(member));
}

/** Removes a text from a set. */
export function removeMember(prefix, member) {
  call(host.removeMember, prefix, memberOf(member));
}

/** Returns the texts in a set. */
export const members = (prefix) =>
  Array.from(scan(prefix), ({ value }) => value).filter((value) => typeof value === 'string');

function memberOf(member) {
  if (typeof member === 'string') return member;
  throw new TypeError(`the member must be a string, not ${brief(member)}`);
}

function textOf(value) {
  const text = JSON.stringify(value);
  if (text === undefined) throw new TypeError(`the value has no JSON form: ${typeof value}`);
  return text;
}

function entryOf({ value, ...entry }) {
  try {
    return { ...entry, value: JSON.parse(value) };
  } catch {
    return { ...entry, value };
  }
}
