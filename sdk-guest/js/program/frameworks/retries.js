import { CallError } from '../../errors.js';

/**
 * Returns whether the exception of a client says that repeating its request is of no use.
 *
 * @param {any} error
 * @returns {boolean}
 */
export function isFinal(error) {
  if (error instanceof CallError) return error.code !== 'unavailable';
  return (
    error?.headers?.get?.('x-should-retry') === 'false' ||
    (Boolean(error?.cause) && isFinal(error.cause))
  );
}
