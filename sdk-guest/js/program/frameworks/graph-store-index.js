// The index that the manifest's `store_index` gives to a lent store. Each item is marked with the fields and the
// model of its vectors, because those of another index cannot be compared.

import { warnOnce } from '../activation.js';
import { PLACEHOLDER } from '../defaults.js';
import { EMBEDDINGS } from '../routes.js';
import { settings } from '../settings.js';

/** @type {(input: string[]) => Promise<number[][]>} */
async function embedDocuments(input) {
  const response = await fetch('https://models.invalid/embeddings', {
    method: 'POST',
    headers: { authorization: `Bearer ${PLACEHOLDER}` },
    body: JSON.stringify({ model: EMBEDDINGS, input }),
  });
  const { data, error } = await response.json();
  if (!response.ok) throw new Error(`the store cannot embed its texts: ${error.message}`);
  return data.map((/** @type {{ embedding: number[] }} */ each) => each.embedding);
}

/** @type {(text: string) => Promise<number[]>} */
const embedQuery = async (text) => (await embedDocuments([text]))[0];

/** Returns the index in the form that a store of LangGraph takes. */
export function storeIndex() {
  const { store_index: fields, store_model: model = null, store_embedder: embedder = null } = settings();
  const mark = [fields, [model], embedder];
  return fields && { fields, embeddings: { embedDocuments, embedQuery }, mark };
}

/** @type {(store: any) => [string[], [string | null], string | null] | undefined} What an item keeps about the index. An index that the program has made leaves no mark. */
export const markOf = (store) => store.indexConfig?.mark;

/** @type {(store: any, item: any) => boolean} Whether the vectors of a stored item belong to the store's index. */
export function fits(store, item) {
  const mark = markOf(store);
  if (!mark) return true;
  // A stored mark may list further names of its model, and may lack the embedder.
  const [fields, names = [], embedder = mark[2]] = item.indexed_by ?? [];
  const hasSameModel = names.includes(mark[1][0]) && embedder === mark[2];
  return hasSameModel && JSON.stringify(fields) === JSON.stringify(mark[0]);
}

/** @type {(store: any, items: any[]) => void} Warns if a search cannot rank these items by its query. */
export function checkSearch(store, items) {
  if (!store.indexConfig) {
    warnOnce(
      'the store ignores the query of a search, because it has no index; if the program creates ' +
        'the store, give it `index`, and otherwise set `store_index = ["$"]` in the manifest',
    );
  } else if (!items.every((item) => fits(store, item))) {
    warnOnce(
      'some items of the store are older than its `store_index` or its model `embeddings`, ' +
        'so a search ranks them last; put them into the store again',
    );
  }
}
