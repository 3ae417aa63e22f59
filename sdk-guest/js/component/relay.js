export { cancel } from '../wit/manes/calls/calls.component.js';
export { finish, read, start } from '../wit/manes/calls/relay-calls.component.js';
