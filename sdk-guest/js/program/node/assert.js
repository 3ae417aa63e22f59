// The simple checks of `assert`.

import { inspect } from './inspect.js';

class AssertionError extends Error {
  name = 'AssertionError';
  code = 'ERR_ASSERTION';
}

/** @param {string | Error} message */
function fail(message = 'Failed') {
  throw message instanceof Error ? message : new AssertionError(message);
}

/** @type {(value: unknown, message?: string | Error) => void} */
function ok(value, message = 'The expression evaluated to a falsy value') {
  if (!value) fail(message);
}

/** @type {(sign: string, holds: typeof Object.is) => (actual: unknown, expected: unknown, message?: string) => void} */
const comparison = (sign, holds) => (actual, expected, message) => {
  if (!holds(actual, expected))
    fail(message ?? `Expected ${inspect(actual)} ${sign} ${inspect(expected)}`);
};

const strictEqual = comparison('===', Object.is);
const notStrictEqual = comparison('!==', (one, other) => !Object.is(one, other));
const shared = { AssertionError, fail, notStrictEqual, ok, strictEqual };

export const strict = Object.assign(ok.bind(undefined), shared, {
  equal: strictEqual,
  notEqual: notStrictEqual,
});

export default Object.assign(ok, shared, {
  equal: comparison('==', (one, other) => one == other),
  notEqual: comparison('!=', (one, other) => one != other),
  strict,
});
