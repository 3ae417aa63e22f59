// The state of the test kit: the running attempt, the memory, log lines and mocks.

import { AsyncLocalStorage } from 'node:async_hooks';
import { dispatch, isPromise } from '../dispatch.js';
import { running } from '../running.js';
import { brief } from '../shape.js';
import { argumentsOf, resultOf } from '../values.js';

/**
 * The state of the handler that runs: an object of `handle`. Handlers that run at the same time do
 * not share it.
 */
export const context = new AsyncLocalStorage();
running.created = () => context.getStore()?.created ?? [];

/** The entries of the memory by their keys. */
export const entries = new Map();

/**
 * Lets an agent handle an event, and returns its drafts. If it succeeds, its changes of the memory
 * become visible. The generator yields promises, and gets their values.
 */
export function* handle(agent, event, options) {
  const state = { linesBefore: 0, ...options, agent: agent.name, changes: new Map(), lines: 0 };
  Object.assign(state, { user: event.user, thread: event.thread, created: [] });
  try {
    const result = context.run(state, () => dispatch(agent, event));
    const drafts = isPromise(result) ? yield result : result;
    if (!state.waiting) {
      state.changes.forEach((entry, key) => entries.set(key, entry));
      return drafts;
    }
  } catch (error) {
    if (!state.waiting) throw error;
  }
  // The agent waits for a task. Then it starts from the beginning, as on a host. There it finds the
  // task, and does not write its lines to the log again.
  yield state.waiting;
  return yield* handle(agent, event, { ...options, linesBefore: state.lines });
}

/** Runs such a generator. Returns its result, or a promise if the generator yields any. */
export function finish(steps, step = steps.next()) {
  if (step.done) return step.value;
  return Promise.resolve(step.value).then(
    (value) => finish(steps, steps.next(value)),
    (error) => finish(steps, steps.throw(error)),
  );
}

/** Returns the settings for a handler. They are text, as in the manifest. */
export function settings(config = {}) {
  for (const [name, value] of Object.entries(config)) {
    if (typeof value !== 'string')
      throw new TypeError(`the setting ${name} must be a string, not ${brief(value)}`);
  }
  return config;
}

/** All log lines since the last `reset`. */
export const logs = [];

const mocks = new Map();

export function reset() {
  entries.clear();
  logs.length = 0;
  mocks.clear();
}

export function mock(module, functions) {
  mocks.set(module, { ...mocks.get(module), ...functions });
}

/**
 * Returns a function that calls the mock of a function of a module. With types, it checks the
 * arguments and the result.
 */
export function mocked(module, name, types) {
  return function call(...given) {
    const found = mocks.get(module)?.[name];
    if (!found) {
      throw new Error(
        `${name} of ${module} has no mock; set one first: mock('${module}', { ${name}: … })`,
      );
    }
    if (new.target) return Reflect.construct(found, given);
    if (!types) return found(...given);
    return resultOf(name, types, found(...argumentsOf(name, types, given)));
  };
}
