// A chat may call a function anew for each line. What that function changes in its own variables is then not kept.

import { renewed } from '../source.js';
import { isObject } from './encoding.js';
import { entriesOf } from './survey.js';

/** @typedef {import('./survey.js').Holder} Holder */

/** @type {(holders: Map<string, Holder>, most: number) => Set<unknown>} Returns the names and objects of variables that have started afresh. */
export function leftBehind(holders, most) {
  const starts = new Map([...holders.values()].map(({ content, before }) => [content, before]));
  /** @type {(value: unknown, first: unknown, seen?: Set<unknown>) => boolean} */
  function isLike(value, first, seen = new Set()) {
    if (!isObject(value) || !isObject(first) || value === first) return Object.is(value, first);
    const before = starts.get(first);
    if (!before || seen.has(first)) return true;
    seen.add(first);
    const now = entriesOf(value);
    return (
      now.size === before.size && [...now].every(([key, one]) => isLike(one, before.get(key), seen))
    );
  }
  const { content, before } = /** @type {Holder} */ (holders.get(''));
  const fresh = [...renewed].filter(([name, get]) => isLike(get(), before.get(name)));
  if (fresh.length === 0) return new Set();

  const roots = entriesOf(content);
  for (const [name, get] of fresh) roots.set(name, get());
  const alive = new Set(roots.values());
  for (const value of alive) {
    try {
      if (isObject(value) && !ArrayBuffer.isView(value) && alive.size < most)
        for (const inner of entriesOf(value).values()) alive.add(inner);
    } catch {
      // A proxy runs code of its own.
    }
  }
  if (alive.size >= most) return new Set();
  const names = fresh.map(([name]) => name);
  const objects = [...holders]
    .filter(([path]) => names.some((name) => `${path}.`.startsWith(`${name}.`)))
    .map(([, holder]) => holder.content);
  return new Set([...names, ...objects.filter((one) => !alive.has(one))]);
}
