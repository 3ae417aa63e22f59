// `manes:memory/memory` in a test. An entry without a value was removed.

import { context, entries } from './state.js';

/** The changes of the running attempt. Changes outside of attempts are visible at once. */
export const changes = () => context.getStore()?.changes ?? entries;

const fail = (tag, val) => {
  throw { payload: { tag, val } };
};

/** Returns the key that all agents see: `agents/NAME/…` instead of `agent/…`. */
function full(key) {
  const { user, thread } = context.getStore() ?? {};
  if (key.startsWith('user/')) {
    if (!user) fail('invalid', `the key "${key}" needs an event with a user`);
    return `users/${escaped(user)}/${key.slice('user/'.length)}`;
  }
  if (key.startsWith('thread/')) {
    if (!thread) fail('invalid', `the key "${key}" needs an event with a thread`);
    return `threads/${escaped(user ?? '-')}/${escaped(thread)}/${key.slice('thread/'.length)}`;
  }
  // A test can name these keys, but an agent cannot.
  if (!context.getStore() && /^(users|threads)\//.test(key)) return key;
  const scopes = 'flow/, agent/, agents/NAME/, user/, thread/ or shared/';
  if (!/^(flow|agents?|shared)\//.test(key))
    fail('invalid', `the key "${key}" does not begin with ${scopes}`);
  return key.replace(/^agent\//, `agents/${context.getStore()?.agent ?? 'test'}/`);
}

/** Returns the entries in the order of their keys, with the keys that the agent uses. */
function below(prefix, found) {
  const start = full(prefix);
  return [...found.keys()]
    .filter((key) => key.startsWith(start) && found.get(key).value !== undefined)
    .sort()
    .map((key) => ({ ...found.get(key), key: prefix + key.slice(start.length) }));
}

/** Returns all entries, with the changes of the running attempt. */
export const visible = () => new Map([...entries, ...changes()]);

export const get = (key) => below(key, visible()).find((entry) => entry.key === key) ?? null;

export function put(key, value, expected) {
  const found = get(key)?.version ?? 0;
  if ((expected ?? found) !== found) fail('conflict', found);
  const version = (entries.get(full(key))?.version ?? 0) + 1;
  changes().set(full(key), { value, version, changed: '2026-01-01T00:00:00Z' });
}

export function append(prefix, value) {
  const key = prefix + String(visible().size + 1).padStart(6, '0');
  put(key, value);
  return key;
}

export const remove = (key, expected) => put(key, undefined, expected);

export const scan = (prefix, after, limit) =>
  below(prefix, visible())
    .filter(({ key }) => key > after)
    .slice(0, limit);

export function search(prefix, words, limit) {
  const wanted = wordsOf(words);
  return below(prefix, entries)
    .filter(({ value }) => wordsOf(value).some((word) => wanted.includes(word)))
    .slice(0, limit)
    .map((entry) => ({ entry, excerpt: entry.value }));
}

export function add(key, amount) {
  const value = get(key)?.value ?? '0';
  if (!/^-?\d+$/.test(value)) fail('invalid', `the value of "${key}" is not a whole number`);
  put(key, String(BigInt(value) + BigInt(amount)));
}

export const addMember = (prefix, member) => put(memberKey(prefix, member), JSON.stringify(member));

export function removeMember(prefix, member) {
  const key = memberKey(prefix, member);
  const before = entries.get(full(key));
  remove(key);
  return before?.value === undefined ? 0 : before.version;
}

function memberKey(prefix, member) {
  if (!prefix.endsWith('/'))
    fail('invalid', `the prefix "${prefix}" of a set does not end with a slash`);
  if (!member) fail('invalid', 'the member is empty');
  return prefix + escaped(member);
}

const escaped = (text) => text.replace(/[%/\p{Cc}]/gu, encodeURIComponent).replaceAll('*', '%2A');

const wordsOf = (text) => text.toLowerCase().match(/[\p{L}\p{N}]+/gu) ?? [];
