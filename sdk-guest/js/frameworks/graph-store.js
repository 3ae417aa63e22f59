// Backs an `InMemoryStore` of LangGraph with the memory of the host. Each item is an entry. The store itself
// still filters and ranks them, after it has got those that an operation needs.

import { get, put, remove, scan } from '../memory.js';
import { warnOnce } from '../program/activation.js';
import { PLACEHOLDER } from '../program/defaults.js';
import { storePrefix } from '../program/lending.js';
import { settings } from '../program/settings.js';

/** @type {(input: string[]) => Promise<number[][]>} */
async function embedDocuments(input) {
  const response = await fetch('https://models.invalid/embeddings', {
    method: 'POST',
    headers: { authorization: `Bearer ${PLACEHOLDER}` },
    // No section has this name, so the request goes to `embeddings`, or its error says how to add that.
    body: JSON.stringify({ model: 'MODEL', input }),
  });
  const { data, error } = await response.json();
  if (!response.ok) throw new Error(`the store cannot embed its texts: ${error.message}`);
  return data.map((/** @type {{ embedding: number[] }} */ each) => each.embedding);
}

/** Returns the manifest's `store_index` in the form that a store of LangGraph takes. */
export function storeIndex() {
  const fields = settings().store_index;
  /** @type {(text: string) => Promise<number[]>} */
  const embedQuery = async (text) => (await embedDocuments([text]))[0];
  return fields && { fields, embeddings: { embedDocuments, embedQuery } };
}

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
  if (vectors && store.vectors) itemsOf(store.vectors, namespace).set(key, new Map(vectors));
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
  });
}

/** @param {any} store All of its methods use `batch`. */
export function lendStore(store) {
  const batch = store.batch.bind(store);
  /** @param {any[]} operations */
  store.batch = async (operations) => {
    if (!store.indexConfig && operations.some((operation) => operation.query)) {
      warnOnce(
        'the store ignores the query of a search, because it has no index; ' +
          'set `store_index = ["$"]` in the manifest, or give `index` to a store that the program creates',
      );
    }
    const prefix = storePrefix();
    if (!prefix) return batch(operations);
    for (const operation of operations) {
      for (const entry of entriesFor(prefix, operation))
        if (entry?.value?.namespace) restore(store, entry.value);
    }
    const results = await batch(operations);
    for (const operation of operations) if ('value' in operation) save(store, prefix, operation);
    return results;
  };
  return store;
}
