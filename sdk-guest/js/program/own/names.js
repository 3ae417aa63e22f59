// Tracks which rules have met a tool in this run.

import { covers } from '../../outside/shapes.js';
import { warnOnce } from '../activation.js';
import { program } from '../source.js';

/** @type {WeakSet<any>} The methods of tools that pass notes and refusals to the model. Each event sets them anew. */
export const told = new WeakSet();

/** @type {Set<string>} The tools whose code asks the host. */
export const seenNames = new Set();
/** @type {Set<string>} The tools whose calls are judged in the model's answers. */
export const offeredNames = new Set();

/** @param {() => string[]} offeredElsewhere */
export function warnOfIdleRules(offeredElsewhere = () => []) {
  const names = [...seenNames, ...program.own.functions];
  const idle = program.own.rules.filter((rule) => !offeredNames.has(rule) && !names.some((name) => covers(rule, name)));
  const offered = idle.length > 0 ? offeredElsewhere() : [];
  for (const rule of idle.filter((one) => !offered.includes(one)))
    warnOnce(`the rule own/${rule} has matched no tool or function of the program in this run; check its name`);
}
