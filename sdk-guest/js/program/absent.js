// Libraries import much of Node that they never call. So what is missing fails only when it is called.

/**
 * Returns the exports of a module of Node.
 *
 * @param {string} name
 * @param {any} own What the sandbox has of it.
 * @param {string[]} functions The functions that it has in Node.
 */
export function completed(name, own, functions) {
  const exports = own.default ?? (typeof own === 'function' ? own : { ...own });
  for (const key of functions) {
    exports[key] ??= function absent() {
      throw Object.assign(new Error(`the sandbox does not have ${key} of node:${name}`), {
        code: 'ENOSYS',
      });
    };
  }
  return exports;
}
