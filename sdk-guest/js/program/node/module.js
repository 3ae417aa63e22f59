/** Many packages make such a function when they are loaded, and use it only for optional parts. */
export const createRequire = () => (/** @type {string} */ name) => {
  const message = `the build cannot see that createRequire loads ${name}; load it with import`;
  throw Object.assign(new Error(message), { code: 'MODULE_NOT_FOUND' });
};
