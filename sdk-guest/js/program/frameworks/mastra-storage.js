// Keeps the conversations and the working memory of Mastra's `InMemoryStore` in the memory of the host.
// Its other tables, such as those of traces and scores, last for one activation.

import { atEnd } from '#ending';
import { warnOnce } from '../activation.js';
import { withoutItemIds } from '../items.js';
import { storePrefix, threadPrefix } from '../lending.js';
import { load, store } from './stored.js';

/** What belongs to a resource outlasts the thread. */
const TABLES = {
  threads: threadPrefix,
  messages: threadPrefix,
  resources: storePrefix,
  observationalMemory: storePrefix,
};

/** @type {Map<string, Map<string, unknown>>} All stores of a program share these tables. */
const opened = new Map();
/** @type {(new () => object) | undefined} Before version 1, Mastra has no store whose tables can be lent. */
export let Store;

/** @param {typeof Store} InMemoryStore */
export function noteStore(InMemoryStore) {
  Store = InMemoryStore;
}

/** @param {any} storage The module `@mastra/core/storage`. */
export function insteadOfFile(storage) {
  if (!Store)
    warnOnce(
      'Mastra before version 1 forgets what is in its storage after this event; update @mastra/core',
    );
  return new (Store ?? storage.MockStore)();
}

/** @type {(this: any, key: string, value: unknown) => unknown} */
function storable(key, value) {
  if (this[key] instanceof Date) return { $date: value };
  // The row of a message has its parts as JSON.
  const hasParts = key === 'content' && 'thread_id' in this && String(value).startsWith('{');
  return hasParts ? JSON.stringify(JSON.parse(String(value)), withoutItemIds) : value;
}

/** @type {(key: string, value: any) => unknown} */
const revived = (_, value) => (typeof value?.$date === 'string' ? new Date(value.$date) : value);

/** @type {(name: string, prefix?: string) => Map<string, unknown>} */
function open(name, prefix) {
  const key = `${prefix}mastra/${name}/`;
  const before = JSON.stringify((prefix && load(key)) ?? []);
  const table = new Map(JSON.parse(before, revived));
  atEnd(() => {
    const after = JSON.stringify([...table], storable);
    if (prefix && after !== before) store(key, JSON.parse(after));
  });
  opened.set(name, table);
  return table;
}

/** @param {object} database Its tables are read when they are first used. */
export function lendTables(database) {
  for (const [name, prefixOf] of Object.entries(TABLES)) {
    Object.defineProperty(database, name, {
      get: () => opened.get(name) ?? open(name, prefixOf()),
    });
  }
}
