import { bound, context } from '../jobs.js';

/** @typedef {(...given: unknown[]) => unknown} Call */

export class AsyncLocalStorage {
  /** @param {Call} call */
  static bind(call) {
    return bound(call);
  }

  static snapshot() {
    return bound((/** @type {Call} */ call, /** @type {unknown[]} */ ...given) => call(...given));
  }

  getStore() {
    return context.current.get(this);
  }

  /** @type {(store: unknown, call: Call, ...given: unknown[]) => unknown} */
  run(store, call, ...given) {
    const before = context.current;
    const isAlone = before.size === Number(before.has(this));
    context.current = new Map(isAlone ? undefined : before).set(this, store);
    try {
      return Reflect.apply(call, undefined, given);
    } finally {
      context.current = before;
    }
  }

  /** @type {(call: Call, ...given: unknown[]) => unknown} */
  exit(call, ...given) {
    return this.run(undefined, call, ...given);
  }

  /** @param {unknown} store */
  enterWith(store) {
    context.current = new Map(context.current).set(this, store);
  }

  disable() {
    this.enterWith(undefined);
  }
}

export class AsyncResource {
  #context = context.current;

  static bind = AsyncLocalStorage.bind;

  /** @param {Call} call */
  bind(call) {
    return bound(call, this.#context);
  }

  /** @type {(call: Call, receiver?: unknown, ...given: unknown[]) => unknown} */
  runInAsyncScope(call, receiver, ...given) {
    return this.bind(call).apply(receiver, given);
  }
}
