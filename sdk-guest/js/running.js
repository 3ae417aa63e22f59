// What the SDK knows about the handler that is running.

/** @type {string[]} */
const topics = [];

/**
 * `created()` returns the topics of the events that `emit` has created for the running handler.
 * The test kit replaces it, because several handlers can run there at the same time.
 */
export const running = { created: () => topics };
