// JSON values that can be larger than an entry of the memory. Their text is cut into numbered entries, and
// a conversation that grows at its end changes only a few of them.

import { put, remove, scan } from '../../memory.js';
import { activation, warnOnce } from '../activation.js';
import { concealedInJson } from '../credentials.js';

/** A character takes at most six bytes in JSON, and an entry has 256 KiB. */
const PART = 40_000;

/** @type {Map<string, { parts: string[], version?: number }>} What was last seen below each prefix. */
const seen = new Map();

let isChanged = false;

/** Returns whether this activation has put a value into the memory. */
export const hasStored = () => isChanged;

/** @type {(prefix: string, index: number) => string} */
const keyOf = (prefix, index) => prefix + String(index).padStart(5, '0');

/** @param {string} prefix Without a thread, its value stays in `seen`, and the log says so. */
function lacksThread(prefix) {
  const { event } = activation;
  if (!event || event.thread || !prefix.startsWith('thread/')) return false;
  warnOnce(
    'the event has no thread, so the conversation lasts for this event only; ' +
      'name one with --thread, or with metadata.thread in a chat request',
  );
  return true;
}

/** @param {string} prefix */
function look(prefix) {
  const entries = [...scan(prefix)].filter(({ key }) => /^\d{5}$/.test(key.slice(prefix.length)));
  const state = { parts: entries.map(({ value }) => value), version: entries[0]?.version ?? 0 };
  seen.set(prefix, state);
  return state;
}

/** @param {string} prefix Returns the value there, or undefined. */
export function load(prefix) {
  const { parts } = lacksThread(prefix) ? (seen.get(prefix) ?? { parts: [] }) : look(prefix);
  return parts.length > 0 ? JSON.parse(parts.join('')) : undefined;
}

/**
 * @param {string} prefix
 * @param {unknown} value Undefined removes all entries.
 */
export function store(prefix, value) {
  const text = concealedInJson(JSON.stringify(value) ?? '');
  if (lacksThread(prefix)) {
    seen.set(prefix, { parts: text ? [text] : [] });
    return;
  }
  isChanged = true;
  const before = seen.get(prefix) ?? look(prefix);
  const parts = [];
  for (let start = 0; start < text.length; start += PART)
    parts.push(text.slice(start, start + PART));
  for (let index = 0; index < Math.max(parts.length, before.parts.length); index += 1) {
    // The version of the first entry guards all of them, so that two attempts never mix their parts.
    const expected = index === 0 ? before.version : undefined;
    if (index >= parts.length) remove(keyOf(prefix, index), expected);
    else if (expected !== undefined || parts[index] !== before.parts[index])
      put(keyOf(prefix, index), parts[index], expected);
  }
  seen.set(prefix, { parts });
}

/** @param {string} prefix Returns it after a check. */
export function checkedPrefix(prefix) {
  if (typeof prefix === 'string' && prefix.endsWith('/')) return prefix;
  throw new TypeError(
    `the prefix must end with a slash, as in 'thread/chat/', but it is ${JSON.stringify(prefix)}`,
  );
}
