// `headers()` and `cookies()` of Next.js need a scope that only its own server sets up.

import { warnOnce } from '../activation.js';

/** @param {string} name Returns the error. A handler may catch it, and take the user for a stranger. */
export function missingScope(name) {
  const message =
    `\`${name}()\` needs the server of Next.js, but Manes calls the handler directly; read the handler's Request instead, ` +
    'or let `function` name the code behind the login, and pass "{user}" to it with `input`';
  warnOnce(message);
  return new Error(message);
}
