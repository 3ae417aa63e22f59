// `@hono/node-server`. With `route`, the host gives the app its requests, so the app need not listen.

import { EventEmitter } from 'node:events';
import { absence, placeholder } from '../absent.js';
import { settings } from '../settings.js';

const ADVICE =
  'the sandbox cannot listen on a port; name the app in `function`, and its request in `route`';
const absent = placeholder(ADVICE);

export {
  absent as createAdaptorServer,
  absent as getRequestListener,
  absent as RequestError,
  absent as upgradeWebSocket,
};

export function serve() {
  if (!settings().route) throw absence(ADVICE);
  return Object.assign(new EventEmitter(), { close() {} });
}
