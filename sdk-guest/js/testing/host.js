// The host in a test.

import { context, logs } from './state.js';

export const config = (key) => context.getStore()?.config[key];
export const attempt = () => context.getStore()?.attempt ?? 1;

export function write(level, message, fields) {
  const state = context.getStore() ?? { lines: 0, linesBefore: 0 };
  if (state.waiting) return; // the agent repeats this run of its handler
  state.lines += 1;
  if (state.lines > state.linesBefore)
    logs.push({ level, message, fields: Object.fromEntries(fields) });
}

/** @param {string} text */
export const writeError = (text) => write('error', text, []);
