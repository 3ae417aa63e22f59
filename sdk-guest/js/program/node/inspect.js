// Node's own way to print values. The package lists the functions of `Atomics` when it is loaded, and the
// engine has no such object.

Object.assign(globalThis, { Atomics: {} });
export const {
  format,
  formatWithOptions,
  inspect,
  stripVTControlCharacters,
} = require('node-inspect-extracted');
Reflect.deleteProperty(globalThis, 'Atomics');
