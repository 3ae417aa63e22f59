// The index that the manifest's `store_index` gives to a lent store. Each item is marked with the fields and the
// model of its vectors, because those of another index cannot be compared.

import { warnOnce } from '../program/activation.js';
import { PLACEHOLDER } from '../program/defaults.js';
import { EMBEDDINGS, namesOf } from '../program/routes.js';
import { settings } from '../program/settings.js';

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
  const fields = settings().store_index;
  const mark = [fields, namesOf(EMBEDDINGS)];
  return fields && { fields, embeddings: { embedDocuments, embedQuery }, mark };
}

/** @type {(store: any) => unknown} What an item keeps about the index. An index that the program has made leaves no mark. */
export const markOf = (store) => store.indexConfig?.mark;

/** @type {(store: any, item: any) => boolean} Whether the vectors of a stored item belong to the store's index. */
export const fits = (store, item) =>
  !markOf(store) || JSON.stringify(markOf(store)) === JSON.stringify(item.indexed_by);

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
