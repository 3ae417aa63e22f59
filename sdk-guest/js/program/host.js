// The functions of the host that the runtime of a program calls.

export { cancel, next } from 'manes:calls/calls';
export { getEnvironment } from 'wasi:cli/environment';
export { getRandomBytes } from 'wasi:random/random';
export * as http from '../wit/manes/calls/http-calls.component.js';
export * as relay from '../wit/manes/calls/relay-calls.component.js';
