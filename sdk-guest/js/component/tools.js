export { available, call } from '../wit/manes/tools/tools.component.js';
export { finish, start } from '../wit/manes/calls/tool-calls.component.js';
