// The agent, the events that it emits, its settings and its log.
//
// `#host` is the host in a component, and `testing/host.js` in Node.

import * as host from '#host';
import { checkedDelay } from './errors.js';
import { running } from './running.js';
import { Optional } from './shape.js';

export { CallError, Conflict, Reject, Retry } from './errors.js';
export { Toolbox } from './toolbox.js';

/** An agent: handlers for events, by topic. */
export class Agent {
  /** The handlers in the order of their registration: `{ topic, shape, handler }`. */
  handlers = [];

  constructor({ name, version = '0.1.0', summary = '', publishes = [] }) {
    if (!name) throw new TypeError('an agent needs a name: new Agent({ name: "hello" })');
    Object.assign(this, { name, version, summary, publishes });
  }

  on(topic, ...rest) {
    const handler = rest.pop();
    const [shape] = rest;
    if (typeof handler !== 'function') {
      throw new TypeError(`the handler for ${topic} is not a function`);
    }
    this.handlers.push({ topic, shape, handler });
    return this;
  }
}

/** Marks a field of a shape that can be missing. */
export const optional = (shape) => new Optional(shape);

/** Returns an event for a handler to return. */
export function emit(topic, data, { contentType, delayMs = 0, extensions = {} } = {}) {
  running.created().push(topic);
  const draft = (type, content) => ({
    topic,
    contentType: type,
    data: content,
    delayMs: checkedDelay(delayMs),
    extensions,
  });
  if (data instanceof Uint8Array) return draft(contentType ?? 'application/octet-stream', data);
  if (contentType && !contentType.includes('json')) return draft(contentType, String(data));
  const json = JSON.stringify(data);
  if (json === undefined)
    throw new TypeError(`the data for ${topic} has no JSON form: ${typeof data}`);
  return draft(contentType ?? 'application/json', json);
}

/** Returns a setting from `config` in the manifest. */
export const config = (key, otherwise) => host.config(key) ?? otherwise;

/** Returns the number of this attempt to handle the event. */
export const attempt = () => host.attempt();

const writer =
  (level) =>
  (message, fields = {}) => {
    const pairs = Object.entries(fields).map(([name, value]) => [name, text(value)]);
    host.write(level, text(message), pairs);
  };

// A component cannot pass on half of a surrogate pair.
const text = (value) => String(value).toWellFormed();

/** Writes lines to the log of the operator. */
export const log = {
  trace: writer('trace'),
  debug: writer('debug'),
  info: writer('info'),
  warn: writer('warn'),
  error: writer('error'),
};
