// Makes the host's message from the result or the exception of a call.

import { dataFields, encoded, summaryOf } from './values.js';

/**
 * @param {() => any} call
 * @param {(value: unknown) => unknown} encode
 * @param {unknown} [given] The arguments. The guest is told if the call changes them.
 */
export async function outcomeOf(call, encode, given) {
  const snapshot = () => JSON.stringify(dataFields({ given }));
  const before = snapshot();
  let isPromise = false;
  // The host would not keep the order of keys, so the content is a text.
  const packed = (/** @type {object} */ content) =>
    JSON.stringify({ ...content, isPromise, losesChanges: snapshot() !== before });
  try {
    const returned = call();
    isPromise = typeof returned?.then === 'function';
    const value = await returned;
    return { value: packed({ data: encode(value) }), text: summaryOf(value) };
  } catch (error) {
    return { raise: packed(thrown(error)), text: summaryOf(error) };
  }
}

/** @type {(error: unknown, depth?: number) => import('../program/own/exceptions.js').Thrown} */
function thrown(error, depth = 3) {
  if (!(error instanceof Error)) return { data: dataFields({ error }).error ?? summaryOf(error) };
  const classes = [];
  for (let type = error.constructor; type?.name; type = Object.getPrototypeOf(type))
    classes.push(type.name);
  const { name, message, cause } = error;
  return {
    classes,
    data: dataFields({ ...error, name, message }),
    cause: cause && depth > 0 ? thrown(cause, depth - 1) : undefined,
  };
}

/** @type {(value: unknown, place: string) => unknown} A framework makes JSON of a tool's result, so `toJSON` counts. */
export function encodedForModel(value, place) {
  try {
    return encoded(value, place);
  } catch (error) {
    const text = JSON.stringify(value, (_, part) => {
      const isOpaque =
        Object(part) === part &&
        Object.keys(part).length === 0 &&
        !('part' in dataFields({ part }));
      if (isOpaque || part?.[Symbol.asyncIterator]) throw error;
      return part;
    });
    return encoded(JSON.parse(text), place);
  }
}
