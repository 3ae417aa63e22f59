// The forms of the manifest's `function`. The build uses them too.

/** @type {(name: string) => boolean} False for a name, a member such as `shop.answer`, and a factory such as `make()`. */
export const isExpression = (name) => !/^(<mcp>|[\p{ID_Continue}$.]+(\(\))?)$/u.test(name);

/** It begins the name of a variable whose function may have ended, or may not run at each start. */
export const LOCAL = 'local ';

/** The name of the symbol for the method that reaches an object's fields with `#`. */
export const PRIVATE = 'manes.private';
