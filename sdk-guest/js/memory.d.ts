/**
 * The memory of agents. It outlives attempts, flows and the host. `memory = ["agent/*"]` in the
 * section of an agent grants its own keys, `flow/*` the keys of the current flow, and `shared/*` the
 * keys of all agents.
 *
 * ```js
 * import * as memory from 'manes/memory';
 *
 * memory.put('agent/cities/ada', 'Oslo');
 * const city = memory.get('agent/cities/ada')?.value;
 * ```
 *
 * The attempt itself sees its changes at once. All others see them when the attempt ends
 * successfully. A call that fails throws a `CallError` or a `Conflict`.
 *
 * @module
 */

/** An entry of the memory. */
export interface Entry<Value = any> {
  key: string;
  /** A JSON value, or the text if it is not JSON. */
  value: Value;
  /** Each change of the key increases the version. */
  version: number;
  /** The time of the last change in the form of RFC 3339. */
  changed: string;
}

/** An entry that a search has found. */
export interface Hit {
  entry: Entry;
  /** A part of the value, with the words that were found. */
  excerpt: string;
}

/** Returns the entry with this key, if it exists. */
export function get<Value = any>(key: string): Entry<Value> | undefined;

/**
 * Adds an entry or replaces its value, which needs a JSON form.
 *
 * @param expected The version that the entry must have; 0 means that there is no entry. If it has
 * another version, the function throws a `Conflict`. If another attempt changes the entry before
 * this one ends, the event is handled again.
 */
export function put(key: string, value: unknown, expected?: number): void;

/**
 * Adds an entry with a new key that begins with `prefix`, and returns the key. The key has the time
 * of the call.
 */
export function append(prefix: string, value: unknown): string;

/** Removes an entry. `expected` means the same as in `put`. */
export function remove(key: string, expected?: number): void;

/** Returns all entries whose keys begin with `prefix`, in the order of their keys. */
export function scan<Value = any>(prefix: string): Generator<Entry<Value>, void>;

/**
 * Returns the entries whose keys begin with `prefix` and whose values have at least one of the
 * words, best first. Changes of this attempt are not found.
 *
 * @param limit The most entries to return, 10 by default.
 */
export function search(prefix: string, words: string, limit?: number): Hit[];

/**
 * Adds to a counter, which is an entry with a whole number. A missing entry counts as 0. Attempts
 * that add at the same time all count, and none of them starts again.
 *
 * @param amount A whole number, 1 by default.
 */
export function add(key: string, amount?: number): void;

/** Adds a text to the set `prefix`, which ends with a slash. */
export function addMember(prefix: string, member: string): void;

/** Removes a text from a set. If another attempt adds it before this one ends, it stays. */
export function removeMember(prefix: string, member: string): void;

/** Returns the texts in a set, in the order of their keys. */
export function members(prefix: string): string[];
