// Where a guest was: its stack, and the end of its standard error.
import { html } from './vendor/lit.js';
import { inert } from './value.js';

/** @typedef {{ function: string, file?: string | null, line?: number | null }} Frame */

/** @param {Frame} frame */
const frameLine = ({ function: name, file, line }) => html`<li><code>${inert(name)}</code>${file ? html` <span class="dim">${inert(file)}${line ? `:${line}` : ''}</span>` : ''}</li>`;

/** @param {Frame} frame Builds name the files of a project relative to its folder. */
const isOwn = ({ file }) => Boolean(file) && !/^(\/|\.manes\/)/.test(file ?? '');

/** @param {Frame[]} frames The innermost frame comes first. */
export function stackList(frames) {
  const list = (/** @type {Frame[]} */ shown) => html`<ol class="trace">${shown.map(frameLine)}</ol>`;
  if (frames.every(isOwn) || !frames.some(isOwn)) return list(frames);
  return html`${list(frames.filter(isOwn))}<details><summary class="dim">With the frames of libraries</summary>${list(frames)}</details>`;
}

/** @param {{ stack: Frame[], stderr: string }} failure An attempt, a dead letter or the report of a replay. */
export function failurePlace({ stack, stderr }) {
  const said = stderr.trim().split('\n').map(inert).join('\n');
  if (!said && !stack.length) return '';
  return html`<details class="where" open><summary>Where it failed</summary>
    <div tabindex="0">${said ? html`<pre>${said}</pre>` : ''}${stackList(stack)}</div></details>`;
}
