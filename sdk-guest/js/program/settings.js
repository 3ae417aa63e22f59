// What the manifest says about a program.

import { config } from '../index.js';

/**
 * @typedef {object} Settings
 * @property {string[]} [args]
 * @property {string} [route]
 * @property {unknown} [input]
 * @property {string[]} [keep]
 * @property {boolean} [only_load] Whether this is a trial of the program's start.
 * @property {Record<string, unknown>} [config]
 * @property {string} [thread] The prefix for its conversation, if that is granted.
 * @property {string} [user_store] The prefix for the store of an event with a user, if that is granted.
 * @property {string} [store] The same for other events.
 * @property {string[]} [store_index] The fields by whose meaning the store finds its items.
 * @property {string} [store_model] The id of the model that embeds these fields.
 * @property {string} [store_embedder] A digest of that model, its server and its options.
 * @property {Record<string, { command?: string[], url?: string }>} [mcp] The servers whose tools it may use.
 */

/** @type {Settings | undefined} */
let known;

/** @returns {Settings} */
export const settings = () => (known ??= JSON.parse(config('manes.program', '{}')));
