// In the format Responses, Vercel's `ai` refers to the items of earlier answers by their ids. Only
// OpenAI could look them up, so the items take the place of the references.

/** @type {Map<string, object>} */
const items = new Map();
/** @type {string[]} JSON that is parsed only if a request has a reference. */
const unread = [];

/**
 * @param {string} text The body of an answer, or whole server-sent events.
 * @param {boolean} isStreamed
 */
export function rememberAnswer(text, isStreamed) {
  if (!isStreamed) return void unread.push(text);
  for (const line of text.split('\n')) {
    if (line.startsWith('data:') && line.includes('"response.output_item.done"'))
      unread.push(line.slice(5));
  }
}

/** @type {(item: any) => boolean} */
const isReference = (item) => item?.type === 'item_reference';

/**
 * Returns the body of a request. A reference to an unknown item stays.
 *
 * @param {any} json
 * @param {string} text The same as a text.
 */
export function withoutReferences(json, text) {
  const input = json?.input;
  if (!Array.isArray(input) || !input.some(isReference)) return text;
  for (const answer of unread.splice(0)) {
    const { item, output } = JSON.parse(answer);
    for (const found of item ? [item] : (output ?? [])) items.set(found.id, found);
  }
  return JSON.stringify({
    ...json,
    input: input.map((item) => (isReference(item) && items.get(item.id)) || item),
  });
}

/**
 * A replacer for the JSON of messages that outlast the activation. Without its id, an item is sent whole.
 *
 * @type {(key: string, value: any) => unknown}
 */
export const withoutItemIds = (key, value) =>
  (key === 'openai' || key === 'azure') && value?.itemId ? { ...value, itemId: undefined } : value;
