export { send } from '../wit/manes/http/client.component.js';
export { finish, start } from '../wit/manes/calls/http-calls.component.js';
