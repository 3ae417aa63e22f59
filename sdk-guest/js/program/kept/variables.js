// `keep = ["variables"]`: repeats the changes of a program's objects in the next event of the thread.

import { load, store } from '../frameworks/stored.js';
import { activation, warnOnce } from '../activation.js';
import { atEnd } from '../ending.js';
import { keptPrefix } from '../lending.js';
import { LOCAL } from '../naming.js';
import { told } from '../own/names.js';
import { program, variables } from '../source.js';
import { optionsOfClient } from './clients.js';
import { decoder, encoder, setField } from './encoding.js';
import { keepIds } from './ids.js';
import { privateFieldsOf } from './private.js';
import { leftBehind } from './rounds.js';
import { entriesOf, isCollection, sizeOf, survey } from './survey.js';

/** The most values that are watched: to keep them, and only for a warning. */
const [MOST, GLANCE] = [200_000, 2000];

/**
 * @typedef {import('./survey.js').Holder} Holder
 * @typedef {{ path: string, value: any, key?: string, size?: number, kept?: number, digest?: number }} Change
 *   That of a collection has no `key`. It began with `size` items, and `value` follows its first `kept` ones.
 */

/** @param {any} collection */
function digestOf(collection) {
  try {
    const text = JSON.stringify([...collection]);
    let digest = 0;
    for (let at = 0; at < text.length; at += 1) digest = (digest * 31 + text.charCodeAt(at)) | 0;
    return digest;
  } catch {
    return undefined;
  }
}

/** @type {(path: string, holder: Holder) => Change[]} */
function changesOf(path, { content, before, isOwn }) {
  const now = entriesOf(content);
  const changed = [...new Set([...before.keys(), ...now.keys()])].filter(
    (key) =>
      !Object.is(before.get(key), now.get(key)) &&
      !(told.has(now.get(key)) && typeof before.get(key) === 'function'),
  );
  if (isCollection(content)) {
    if (changed.length === 0 || !(isOwn || Array.isArray(content))) return [];
    const kept = changed.some((key) => before.has(key)) ? 0 : before.size;
    return [
      { path, value: [...content].slice(kept), size: before.size, kept, digest: digestOf(content) },
    ];
  }
  // The other fields of a library's object describe connections and work in progress.
  const isKept = (/** @type {string} */ key) =>
    isOwn || [before, now].every((each) => Array.isArray(each.get(key)));
  return changed.filter(isKept).map((key) => ({ path, key, value: now.get(key) }));
}

/** @type {(content: any, change: Change) => unknown} */
function apply(content, { key, value, kept }) {
  if (content === variables) return variables.get(key ?? '')?.set?.(value);
  const field = privateFieldsOf(content).get(key);
  if (field) return field.set(value);
  if (key !== undefined)
    return value === undefined ? delete content[key] : setField(content, key, value);
  if (Array.isArray(content)) return content.splice(kept ?? 0, content.length, ...value);
  if (!kept) content.clear();
  for (const item of value) {
    if (content instanceof Map) content.set(item[0], item[1]);
    else content.add(item);
  }
}

/** @type {(objects: Map<string, any>, stored: Change[]) => void} */
function restore(objects, stored) {
  const decode = decoder(objects);
  const changes = stored.map((change) => ({
    ...change,
    content: change.path ? decode(['at', change.path]) : variables,
    value: decode(change.value),
  }));
  const skipped = changes.filter(({ path, content, size, digest }) => {
    if (size === undefined) return false;
    // The start of the program may have loaded the result from a file.
    if (isCollection(content) && digest !== undefined && digestOf(content) === digest) return true;
    if (isCollection(content) && sizeOf(content) === size) return false;
    warnOnce(
      `the program forgets the earlier turns in \`${path}\`, because it now starts with other items there`,
    );
    return true;
  });
  for (const change of changes) {
    if (!skipped.some(({ path }) => `${change.path}.`.startsWith(`${path}.`)))
      apply(change.content, change);
  }
}

/** @type {(name: string, why: string) => void} */
const warnOfLoss = (name, why) =>
  warnOnce(`the next event starts without the change of \`${name}\`, because ${why}`);

/** @type {(encode: (value: unknown) => unknown, changes: Change[], losses: string[][]) => Change[]} Takes the changes of one holder. */
function encoded(encode, changes, losses) {
  const isFlag = (/** @type {Change} */ { value }) => Number(typeof value === 'boolean');
  /** The flags of a module say nothing about the variables of a function. */
  const lost = new Set();
  return changes
    .sort((one, other) => isFlag(one) - isFlag(other))
    .flatMap((change) => {
      const isLocal = change.key?.startsWith(LOCAL);
      try {
        // A promise or a client in a variable often stands for a setup, which the next event has to repeat.
        const isSetup = change.value instanceof Promise || optionsOfClient(change.value);
        if ((lost.has(isLocal) && isFlag(change)) || isSetup)
          throw new Error('it may claim that something is ready which is not');
        return [{ ...change, value: encode(change.value) }];
      } catch (/** @type {any} */ error) {
        lost.add(isLocal);
        losses.push([[change.path, change.key].filter(Boolean).join('.'), error.message]);
        return [];
      }
    });
}

/**
 * Repeats the changes of the earlier events, and keeps all changes at the end. Returns whether there were any.
 *
 * @param {boolean} withLibraries False for an entry whose state is lent.
 * @param {() => boolean} [goesOn] Whether a chat for the terminal continues after this event.
 */
export function continueVariables(withLibraries, goesOn) {
  const prefix = keptPrefix('variables');
  if (!prefix) {
    if (activation.event?.thread && !program.usesMemory) warnOfGrowth();
    Object.freeze(variables);
    return false;
  }
  const { objects, holders, unseen } = survey(withLibraries, MOST);
  /** @type {Change[] | undefined} */
  const stored = load(prefix);
  try {
    restore(objects, stored ?? []);
  } catch (/** @type {any} */ error) {
    warnOnce(`the program forgets the earlier turns, because it no longer has ${error.message}`);
  }
  const promises = new Map();
  atEnd(() => keepIds(goesOn?.() ?? true));
  atEnd(
    /** @returns {unknown} */ function keep() {
      if (goesOn && !goesOn()) return store(prefix, undefined);
      const [encode, known] = [encoder(objects, promises), promises.size];
      /** @type {string[][]} */
      const losses = [];
      const over = goesOn ? leftBehind(holders, MOST) : new Set();
      const kept = [...holders].flatMap(([path, holder]) => {
        const changes = over.has(holder.content) ? [] : changesOf(path, holder);
        const lasting = changes.filter(({ key }) => path || !over.has(key));
        return encoded(encode, lasting, losses);
      });
      if (promises.size > known) return Promise.resolve().then(keep);
      for (const [name, why] of losses) warnOfLoss(name, why);
      for (const [path, isChanged, why] of unseen) if (isChanged()) warnOfLoss(path, why);
      if (kept.length > 0 || stored) store(prefix, kept);
    },
  );
  return Boolean(stored);
}

function warnOfGrowth() {
  const { holders } = survey(false, GLANCE);
  atEnd(() => {
    const [path] =
      [...holders].find(
        ([, { content, before }]) =>
          (isCollection(content) ? sizeOf(content) : Object.keys(content).length) > before.size,
      ) ?? [];
    if (!path) return;
    warnOnce(
      `the program forgets what it has added to \`${path}\`; ` +
        'pass the conversation with `"{history}"` in `input`, or add `keep = ["variables"]`, each with `memory = ["thread/*"]`',
    );
  });
}
