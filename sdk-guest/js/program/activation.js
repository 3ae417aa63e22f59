// What the adapters of frameworks know about the running activation. Each one has a new instance.

import { log } from '../index.js';

/**
 * Only a program has the event here. `extensions` are the attributes of its result.
 *
 * @type {{ event?: import('../index.js').Event, hasActed?: boolean, keepsUnfinished?: boolean, extensions?: Record<string, string> }}
 */
export const activation = {};

/** @type {Set<string>} */
const warnings = new Set();

/** @param {string} message */
export function warnOnce(message) {
  if (!warnings.has(message)) log.warn(message);
  warnings.add(message);
}
