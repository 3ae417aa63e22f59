// Finds the handler for an event, decodes the data and calls the handler. The component and the
// test kit share it.

import { Reject } from './errors.js';
import { running } from './running.js';
import { mismatch } from './shape.js';

/**
 * Handles an event, and returns the events to emit: an array, or a promise of it if the handler is
 * async.
 */
export function dispatch(agent, event) {
  const found = agent.handlers.find(({ topic }) => matches(topic, event.topic));
  if (!found) throw new Reject(`${agent.name} has no handler for ${event.topic}`);
  const data = dataOf(event, found.shape);
  const created = running.created();
  created.length = 0;
  const drafts = (result) => draftsOf(result, event.topic, created);
  const handle = (value) => found.handler.call(agent, value, event);
  const result = isPromise(data) ? data.then(handle) : handle(data);
  return isPromise(result) ? result.then(drafts) : drafts(result);
}

/**
 * Adds `user` and `thread` to an event. They are not enumerable, so they do not change comparisons
 * or the JSON form of the event.
 */
export const withAccessors = (event) =>
  Object.defineProperties(event, {
    user: { get: () => event.extensions.manesuser },
    thread: { get: () => event.extensions.partitionkey },
  });

function draftsOf(result, topic, created) {
  if (result == null && created.length > 0) {
    throw new Reject(
      `the handler for ${topic} does not return its event for ${created[0]}; ` +
        'write `return emit(…)`, or `return []` to drop the event',
    );
  }
  const drafts = [result ?? []].flat();
  const wrong = drafts.findIndex((draft) => !draft?.topic || !draft.contentType);
  if (wrong < 0) return drafts;
  const text = JSON.stringify(drafts[wrong]);
  throw new TypeError(`the handler for ${topic} returned ${text}; return emit('topic', data)`);
}

/**
 * Returns whether a topic matches a pattern. `*` stands for one part, and `>` at the end for one or
 * more.
 */
export function matches(pattern, topic) {
  const wanted = pattern.split('.');
  const given = topic.split('.');
  const rest = wanted.at(-1) === '>';
  if (rest) wanted.pop();
  if (rest ? given.length <= wanted.length : given.length !== wanted.length) return false;
  return wanted.every((part, index) => part === '*' || part === given[index]);
}

export const isPromise = (value) => typeof value?.then === 'function';

/**
 * Returns the data of an event, after a check against a shape. JSON becomes its value. An async
 * schema returns a promise.
 */
export const dataOf = (event, shape) => check(shape, decode(event), event.topic);

function decode({ topic, contentType, data }) {
  if (!contentType.includes('json')) return data;
  try {
    return JSON.parse(typeof data === 'string' ? data : new TextDecoder().decode(data));
  } catch (error) {
    throw new Reject(`the data on ${topic} is not JSON: ${error.message}`);
  }
}

/**
 * Checks the data against a shape, or against a schema of a library that implements Standard
 * Schema.
 */
function check(shape, data, topic) {
  if (!shape) return data;
  const standard = shape['~standard'];
  if (!standard) {
    const problem = mismatch(data, shape);
    if (problem) throw new Reject(`wrong data on ${topic}: ${problem}`);
    return data;
  }
  const accept = ({ issues, value }) => {
    if (!issues) return value;
    const [{ message, path = [] }] = issues;
    const field = path.map((part) => part?.key ?? part).join('.');
    throw new Reject(`wrong data on ${topic}: ${field && `${field}: `}${message}`);
  };
  const result = standard.validate(data);
  return isPromise(result) ? result.then(accept) : accept(result);
}
