// What was decided in a flow: the approvals with their values, and the steps of workflows that were skipped or undone.
import { html } from './vendor/lit.js';
import { hasParts, json, longText, singleValues } from './value.js';

/**
 * @typedef {{by: string, approves: boolean, reason: string, arguments: unknown}} Answer
 * @typedef {{question: string, about: string, arguments: unknown, answer: Answer, record: number}} Approval
 * @typedef {{step: string, record: number, outcome: string, condition?: string, values?: Record<string, unknown>, target?: string, why?: string}} Note
 * @typedef {{activation: string, agent: string, approvals?: Approval[], steps?: Note[]}} Attempt
 */

/** The number of decisions that a flow shows before it folds the others. */
const SHOWN_MAX = 8;

/** @param {unknown} args @returns {string[][]} */
const valuesOf = (args) => singleValues(args).filter(([path, text]) => path || text !== '{}');

/** The values after a change, as the host merges them. @param {unknown} before @param {unknown} change @returns {unknown} */
function merged(before, change) {
  if (!hasParts(before) || Array.isArray(before) || !hasParts(change) || Array.isArray(change)) return change;
  const changed = Object.entries(change).map(([name, value]) => [name, merged(before[name], value)]);
  return { ...before, ...Object.fromEntries(changed) };
}

/** The values that a change has replaced, in words. @param {unknown} before @param {unknown} after */
function changesOf(before, after) {
  const old = new Map(valuesOf(before).map(([path, text]) => [path, text]));
  return valuesOf(after ?? {}).filter(([path, text]) => old.get(path) !== text).map(([path, text]) => `${path} ${text}${old.has(path) ? ` instead of ${old.get(path)}` : ''}`);
}

/** All values of a call in words, the changed ones first. `after` may lack the others. @param {unknown} before @param {unknown} [after] */
export function valuesInWords(before, after) {
  const now = after ? merged(before, after) : before;
  const old = new Set(valuesOf(before).map((pair) => pair.join(' ')));
  return [...changesOf(before, now), ...valuesOf(now).map((pair) => pair.join(' ')).filter((text) => old.has(text))].join(', ');
}

/** @param {Approval} approval */
export function approvalInWords({ about, arguments: args, answer: { approves, arguments: changed, by, reason } }) {
  const values = valuesInWords(args, approves ? changed : undefined);
  const call = `${about}${values && ` with ${values}`}`;
  if (!approves && !by) return `Nobody has answered in time about ${call}.`;
  return `${by || 'Someone'} has ${approves ? 'approved' : 'refused'} ${call}.${reason && ` The reason: ${reason}`}`;
}

/** What has happened to a step, without its name. @param {Note} note */
export function noteInWords({ outcome, condition, values, target, why }) {
  const seen = Object.entries(values ?? {}).map(([path, value]) => `${path} was ${json(value)}`).join(', ') || 'It found no value';
  return {
    skipped: `skipped, because “${condition}” did not hold. ${seen}.`,
    'left-out': `left out: ${why}`,
    undone: `undone by ${target}.`,
    'not-undone': `not undone${target ? ` by ${target}` : ''}: ${why}`,
    kept: 'kept on purpose, as an earlier round of its loop.',
  }[outcome] ?? outcome;
}

/** The notes of one run of a workflow. A later attempt passes the same steps again, and then its notes count. @param {Attempt[]} attempts */
export function notesOf(attempts) {
  /** @param {Note} note */
  const subject = ({ step, outcome }) => `${outcome.replace('not-', '')} ${step}`;
  return attempts.reduce((/** @type {Note[]} */ earlier, { steps = [] }) => {
    const repeated = new Set(steps.map(subject));
    return [...earlier.filter((note) => !repeated.has(subject(note))), ...steps];
  }, []);
}

/** The changes that people have made in a flow, in words. @param {Attempt[]} attempts */
export const changesIn = (attempts) => attempts.flatMap(({ approvals = [] }) => approvals)
  .filter(({ answer }) => answer.approves).flatMap(({ arguments: args, answer }) => changesOf(args, answer.arguments));

/** @param {Attempt[]} attempts */
export function decisions(attempts) {
  const approvals = attempts.flatMap(({ approvals: own = [] }) => own)
    .map((approval) => ({ record: approval.record, kind: approval.answer.approves ? 'approved' : 'refused', text: approvalInWords(approval) }));
  const runs = [...new Set(attempts.filter(({ steps }) => steps?.length).map(({ activation }) => activation))]
    .map((id) => attempts.filter(({ activation }) => activation === id));
  const notes = runs.flatMap((run) => notesOf(run)
    .map((note) => ({ record: note.record, kind: note.outcome, text: `The step ${note.step} of ${run[0].agent} was ${noteInWords(note)}` })));
  const all = [...approvals, ...notes].sort((one, other) => one.record - other.record);
  if (!all.length) return '';
  // What still needs a person is never folded.
  const shown = new Set(all.filter(({ kind }, place) => place < SHOWN_MAX || kind === 'not-undone'));
  /** @param {boolean} isShown */
  const items = (isShown) => html`<ol>${all.filter((one) => shown.has(one) === isShown).map(({ kind, text }) => html`<li class=${kind}>${longText(text)}</li>`)}</ol>`;
  return html`<section class="decisions" aria-label="Decisions" tabindex="0">${items(true)}
    ${all.length > shown.size ? html`<details><summary>${all.length - shown.size} more</summary>${items(false)}</details>` : ''}</section>`;
}
