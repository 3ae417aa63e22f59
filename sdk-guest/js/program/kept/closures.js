// Objects whose methods are closures. To restore one, its factory runs again, and its variables get their last values.
// `build/program/variables.js` reports only the factories that do nothing else.

/** @typedef {{ given: () => unknown[], get: () => unknown[], set: (values: unknown[]) => void }} Scope */

/** @type {Map<string, Function>} Their names include those of their variables, so that a changed one is not found. */
export const factories = new Map();

/** @type {WeakMap<object, Scope & { factory: string, first: Record<string, unknown> }>} */
export const scopes = new WeakMap();

/** @type {(factory: string, scope: Scope, object: object) => object} */
export function made(factory, scope, object) {
  scopes.set(object, { ...scope, factory, first: { ...object } });
  return object;
}
