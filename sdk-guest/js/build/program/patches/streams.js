// The polyfill keeps the state of a stream in fields such as `_reader`, and subclasses use the same names for their own.

import { replaced } from './patch.js';

/** @type {import('./patch.js').Adapter} */
export const privateFields = (code, path) =>
  replaced(code, path, /(?<![\w$])_(?=[a-z]{2})/g, '_polyfill_');
