// What a message waits for, as sentences.
import { inert } from './value.js';
import { clock } from './words.js';

/** @typedef {{reason: string, agent: string, detail: string, until: string | null}} Wait */

/** @param {Wait} wait */
export function waitText({ reason, agent, detail, until }) {
  const time = until ? clock(until) : '';
  const what = {
    approval: 'for an approval',
    decision: 'for a person to decide about a write',
    turn: 'for the turn before it',
    budget: `for a budget${time && ` until ${time}`}`,
    retry: `for a retry of ${agent}${time && ` at ${time}`}`,
    paused: `because ${agent} is paused. To continue, run “manes resume ${agent}”`,
    unloaded: `because ${agent}, or a capability that it needs, is not loaded`,
    delay: `for an event that is not due before ${time}`,
  }[reason] ?? 'in a queue';
  return inert(`This message waits ${what}${detail ? ` (${detail})` : ''}.`);
}
