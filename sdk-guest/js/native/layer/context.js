// `#host`: the settings and the log.

import { send, setup, turn } from '../channel.js';
import { finish, start } from '../requests.js';
import { pascal } from '../wire.js';

/** @type {Map<string, string | undefined>} */
const known = new Map(['manes.program', 'manes.models'].map((key) => [key, setup.config[key]]));

export const attempt = () => turn().attempt;

/** @param {string} key */
export function config(key) {
  if (!known.has(key)) known.set(key, finish(start('context.config', [key])));
  return known.get(key);
}

/** @type {(level: string, message: string, fields: string[][]) => void} */
export const write = (level, message, fields) => send({ log: [pascal(level), message, fields] });

/** @param {string} text */
export const writeError = (text) => send({ stderr: text });
