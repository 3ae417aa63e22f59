// One call of `own/NAME`. It blocks, so that it also serves functions that are not async.

import { CallError } from '../../errors.js';
import { decoded, isSame, summaryOf } from '../../outside/values.js';
import { call } from '../../tools.js';
import { activation, warnOnce } from '../activation.js';
import { program } from '../source.js';
import { exceptionOf } from './exceptions.js';
import { asRecorded } from './recorded.js';
import { answerRequest } from './requests.js';
import { noteChange, refusals } from './telling.js';

/**
 * @typedef {object} Reply
 * @property {string} name
 * @property {unknown} call
 * @property {Record<string, unknown>} changes The arguments that a person has changed.
 * @property {boolean} [inside] Whether the body is to run here.
 * @property {string} [value]
 * @property {string} [raise]
 */

/**
 * Calls the host, and answers the requests of the process. Throws a `CallError` if there is no result.
 *
 * @param {string} name
 * @param {Record<string, unknown>} given The encoded arguments.
 * @param {() => object} [contextOf] Returns what the framework passes beside them.
 * @returns {Reply}
 */
export function exchange(name, given, contextOf) {
  activation.hasActed = true;
  const first = dataOf(name, given);
  let last = first;
  while (last.request) {
    const { request } = last;
    const response = request.context ? { context: contextOf?.() } : answerRequest(request);
    last = dataOf(`${name}:continue`, { call: first.call, response });
  }
  if (last.lost) return exchange(name, given, contextOf);
  const allowed = first.arguments ?? given;
  const changed = Object.keys({ ...given, ...allowed }).filter(
    (key) => !isSame(given[key], allowed[key]),
  );
  if (changed.length > 0) noteChange(name, allowed);
  return {
    ...last,
    name,
    call: first.call,
    changes: Object.fromEntries(changed.map((key) => [key, decoded(allowed[key])])),
  };
}

/** @type {(name: string, given: object) => any} */
function dataOf(name, given) {
  try {
    const { text, data } = call(`own/${name}`, given);
    // A person has confirmed a call whose outcome was unknown.
    if (!data) throw new CallError('confirmed', text);
    return data;
  } catch (/** @type {any} */ error) {
    refusals.add(error);
    throw error;
  }
}

/** @type {(reply: Reply, body?: () => unknown) => any} Returns or throws as the function does, wherever it runs. */
export function resultOf(reply, body) {
  const { name, inside, value, raise } = reply;
  if (inside && body) return reported(reply, body);
  if (inside)
    throw new CallError(
      'unavailable',
      `${name} is no longer outside, and this version of the program lacks its code`,
    );
  const outcome = JSON.parse(String(value ?? raise));
  if (outcome.losesChanges)
    warnOnce(
      `${name} has changed its arguments, but outside it has only copies; let it return the new values`,
    );
  function settle() {
    if (raise) throw exceptionOf(outcome);
    return decoded(outcome.data);
  }
  return outcome.isPromise ? new Promise((resolve) => resolve(settle())) : settle();
}

/** @type {(reply: Reply, body: () => unknown) => unknown} */
function reported({ name, call: id }, body) {
  /** @type {(outcome: unknown, failed?: boolean) => unknown} */
  function report(outcome, failed = false) {
    const { text } = call(`own/${name}:result`, { call: id, text: summaryOf(outcome), failed });
    if (failed) throw outcome;
    return program.isNative ? asRecorded(outcome, text) : outcome;
  }
  let result;
  try {
    result = body();
  } catch (error) {
    return report(error, true);
  }
  return result instanceof Promise
    ? result.then(report, (error) => report(error, true))
    : report(result);
}
