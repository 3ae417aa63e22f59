/** @type {Set<() => void>} Work for the end of each request. A server without files so imports no file system. */
export const afterRequest = new Set();
