// Started calls in a test. A start calls the mock of the function that waits, and has then ended.

/**
 * Returns the function `start` for a function that waits. The id of a call is a function that
 * returns its result, or throws its error.
 *
 * @template {unknown[]} Given
 * @template Result
 * @param {(...given: Given) => Result} call
 * @returns {(...given: Given) => () => Result}
 */
export const starting =
  (call) =>
  (...given) => {
    try {
      const result = call(...given);
      return () => result;
    } catch (error) {
      return () => {
        throw error;
      };
    }
  };

/** @type {<Result>(id: () => Result) => Result} */
export const finish = (id) => id();

/** @type {(id: unknown) => Promise<void>} */
export const whenEnded = () => Promise.resolve();
