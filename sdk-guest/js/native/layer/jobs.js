// The async context of the layer, on that of Node.

import { AsyncLocalStorage } from 'node:async_hooks';

/** @typedef {import('../../program/jobs.js').Context} Context */

/** @type {AsyncLocalStorage<Context>} */
const storage = new AsyncLocalStorage();

export const context = {
  get current() {
    return storage.getStore() ?? new Map();
  },
};

/** @type {<Result>(call: () => Result, wanted: Context) => () => Result} */
export const bound = (call, wanted) => () => storage.run(wanted, call);
