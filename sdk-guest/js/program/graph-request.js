// What a chat client asks of a graph, in the attribute `manesgraph`.

import { Reject } from '../errors.js';
import { activation } from './activation.js';

const RESERVED = /^(__|checkpoint_|langgraph_|(user_id|userId|thread_id|thread_ts|run_id)$)/;

/** @type {(value: unknown) => boolean} */
export const isObject = (value) =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

/** @returns {Record<string, any>} The content of the attribute, which is empty if the event has none. */
export function graphRequest() {
  let asked;
  try {
    asked = JSON.parse(activation.event?.extensions.manesgraph ?? '{}');
  } catch {
    // The check below reports it.
  }
  if (!isObject(asked)) throw new Reject('the attribute manesgraph must be a JSON object');
  const kinds = {
    input: isObject,
    configurable: isObject,
    modes: Array.isArray,
    show: Array.isArray,
  };
  for (const [key, fits] of Object.entries(kinds)) {
    if ((asked[key] ?? null) !== null && !fits(asked[key]))
      throw new Reject(`\`${key}\` in the attribute manesgraph has the wrong type`);
  }
  return asked;
}

/** Returns the client's settings, without those that name a user, a thread or a checkpoint. */
export const clientSettings = () =>
  Object.fromEntries(
    Object.entries(graphRequest().configurable ?? {}).filter(([key]) => !RESERVED.test(key)),
  );

/** @param {any} given Adds the client's keys. They replace neither the messages nor the manifest's `input`. */
export function withClientInput(given) {
  const { messages: _, ...more } = graphRequest().input ?? {};
  // LangGraph takes any object with this key for a command, which could skip nodes.
  if (more.lg_name ?? given?.lg_name) throw new Reject('the input must not have the key `lg_name`');
  if (Object.keys(more).length === 0) return given;
  if (!given || isObject(given)) return { ...more, ...given };
  throw new Reject('the graph keeps no messages, so it cannot take both a text and further input');
}

/** @param {any} state Returns the part that the client may get as the result. */
export function shown(state) {
  /** @type {string[] | undefined} */
  const patterns = graphRequest().show;
  if (!patterns || !isObject(state)) return state;
  const sources = patterns.map((each) =>
    each.replace(/\W/g, (sign) => (sign === '*' ? '.*' : `\\${sign}`)),
  );
  const kept = Object.entries(state).filter(([key]) =>
    sources.some((each) => key.match(`^${each}$`)),
  );
  if (kept.length === 0)
    throw new Reject(
      'the graph returns no `messages`; name the key with its answer in `show_state` of `[chat]`',
    );
  return kept.length === 1 && typeof kept[0][1] === 'string'
    ? kept[0][1]
    : Object.fromEntries(kept);
}
