// Where a guest was: its stack, and the end of its standard error.
import { html } from './vendor/lit.js';
import { inert } from './value.js';

/** @typedef {{ function: string, file?: string | null, line?: number | null }} Frame */

/** @param {Frame} frame */
const frameLine = ({ function: name, file, line }) => html`<li><code>${inert(name)}</code>${file ? html` <span class="dim">${inert(file)}${line ? `:${line}` : ''}</span>` : ''}</li>`;

/** @param {Frame[]} frames The innermost frame comes first. */
export const stackList = (frames) => html`<ol class="trace">${frames.map(frameLine)}</ol>`;

/** @param {{ stack: Frame[], stderr: string }} failure An attempt, a dead letter or the report of a replay. */
export function failurePlace({ stack, stderr }) {
  const said = stderr.trim().split('\n').map(inert).join('\n');
  if (!said && !stack.length) return '';
  return html`<details class="where"><summary>Where it failed</summary>
    <div tabindex="0">${said ? html`<pre>${said}</pre>` : ''}${stackList(stack)}</div></details>`;
}
