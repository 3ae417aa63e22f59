// `#calls`: the generated modules for WIT make their functions here.

import { argumentsOf } from '../../values.js';
import { cancel, finish, read, start } from '../requests.js';
import { lower, returned, toWire } from '../wire.js';

/** @type {Record<string, string>} The requests for the interfaces of started calls. */
const STARTED = {
  'http-calls': 'http.send',
  'model-calls': 'chat.complete',
  'relay-calls': 'relay.send',
  'tool-calls': 'tools.call',
};

/**
 * @param {string} name
 * @param {{ params: Array<[string, unknown]>, result?: unknown }} types
 * @param {string} owner The name of the interface.
 * @returns {(...given: any[]) => unknown}
 */
export function imported(name, types, owner) {
  const call = STARTED[owner] ?? `${owner === 'client' ? 'http' : owner}.${lower(name)}`;
  /** @param {unknown[]} given */
  function begin(...given) {
    const checked = argumentsOf(name, types, given);
    return start(
      call,
      types.params.map(([, type], index) => toWire(checked[index], type)),
    );
  }
  /** @param {number} id */
  const end = (id) => returned(finish(id), types.result);
  if (call === 'calls.cancel') return cancel;
  if (!STARTED[owner]) return (...given) => end(begin(...given));
  return { start: begin, read }[name] ?? end;
}
