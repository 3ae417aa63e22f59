// An adapted library reaches the layer through a global of `native/adapters.js`.

export * from '../../build/program/patches/patch.js';

/** @type {(name: string) => string} */
export const ours = (name) => `__manesAdapting.frameworks('${name.replace(/\.js$/, '')}')`;
