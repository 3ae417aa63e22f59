// `__manes.own`: what the code from `build/tools` calls.

import { dataFields } from '../../outside/values.js';
import { claim } from './dispatched.js';
import { exchange, resultOf } from './exchange.js';

export { errorClass } from './exceptions.js';
export { outsideFunction, outsideValue } from './imports.js';
export { noticeOption, noticeTool, noticeTools } from './tools.js';

/** A description without a name lets the outside process import its code. */
export const tryProcess = () => exchange(':describe', {});

/**
 * Runs the body of a plain function if its rules allow it. They do not see arguments that are no data, such as a client.
 *
 * @param {string} name
 * @param {Record<string, unknown>} given
 * @param {(allowed: object) => unknown} body
 */
export function guarded(name, given, body) {
  const data = dataFields(given);
  const reply = claim(name, data) ?? exchange(name, data);
  return resultOf(reply, () => body({ ...given, ...reply.changes }));
}
