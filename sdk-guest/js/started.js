// Calls that run while the component goes on.

import { whenEnded } from '#loop';
import { call } from './errors.js';

/**
 * Waits until a started call has ended, and returns its result.
 *
 * @template Id, Result
 * @param {Id} id What `start` of an interface has returned.
 * @param {(id: Id) => Result} finish The function `finish` of the same interface.
 * @returns {Promise<Result>}
 */
export const resultOf = (id, finish) => whenEnded(id).then(() => call(finish, id));
