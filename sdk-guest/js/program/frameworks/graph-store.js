// Backs an `InMemoryStore` of LangGraph with the memory of the host. Each item is an entry. The store itself
// still filters and ranks them, after it has got those that an operation needs.

import { get, put, remove, scan } from '../../memory.js';
import { storePrefix } from '../lending.js';
import { checkSearch, fits, markOf } from './graph-store-index.js';

/** @type {(labels: string[]) => string} */
const pathOf = (labels) =>
  labels.map((label) => `${encodeURIComponent(label).replaceAll('*', '%2A')}/`).join('');

/** @type {(prefix: string, item: { namespace: string[], key: string }) => string} */
const keyOf = (prefix, { namespace, key }) => prefix + pathOf([...namespace, key]).slice(0, -1);

/** @type {(table: Map<string, Map<string, unknown>>, namespace: string[]) => Map<string, any>} */
function itemsOf(table, namespace) {
  const name = namespace.join(':');
  const items = table.get(name) ?? new Map();
  table.set(name, items);
  return items;
}

/** @type {(prefix: string, operation: any) => Iterable<{ value: any } | undefined>} */
const entriesFor = (prefix, operation) =>
  'key' in operation
    ? [get(keyOf(prefix, operation))]
    : scan(prefix + pathOf(operation.namespacePrefix ?? []));

/** @type {(store: any, kept: any) => void} */
function restore(
  store,
  { namespace, key, value, created_at: created, updated_at: updated, vectors },
) {
  const item = {
    namespace,
    key,
    value,
    createdAt: new Date(created),
    updatedAt: new Date(updated),
  };
  itemsOf(store.data, namespace).set(key, item);
  if (vectors?.length && store.vectors) itemsOf(store.vectors, namespace).set(key, new Map(vectors));
}

/** @type {(store: any, prefix: string, operation: { namespace: string[], key: string }) => void} */
function save(store, prefix, { namespace, key }) {
  const item = itemsOf(store.data, namespace).get(key);
  if (!item) return void remove(keyOf(prefix, { namespace, key }));
  const vectors = store.vectors?.get(namespace.join(':'))?.get(key);
  const { value, createdAt, updatedAt } = item;
  put(keyOf(prefix, item), {
    namespace,
    key,
    value,
    created_at: createdAt,
    updated_at: updatedAt,
    vectors: vectors && [...vectors],
    indexed_by: markOf(store),
  });
}

/** @param {any} store All of its methods use `batch`. */
export function lendStore(store) {
  const batch = store.batch.bind(store);
  /** @param {any[]} operations */
  store.batch = async (operations) => {
    const prefix = storePrefix();
    if (!prefix) return batch(operations);
    for (const operation of operations) {
      const entries = [...entriesFor(prefix, operation)];
      const items = entries.map((entry) => entry?.value).filter((item) => item?.namespace);
      for (const item of items) restore(store, fits(store, item) ? item : { ...item, vectors: [] });
      if (operation.query) checkSearch(store, items);
    }
    const results = await batch(operations);
    for (const operation of operations) if ('value' in operation) save(store, prefix, operation);
    return results;
  };
  return store;
}
