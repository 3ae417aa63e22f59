// One turn of a conversation: its message, and the lines that the events of its run make.
import { html, repeat } from './vendor/lit.js';
import { scoreLine } from './scores.js';
import { brief, inert, longText, value } from './value.js';
import { waitText } from './waits.js';
import { linked } from './partitions.js';
import { clock, money, short } from './words.js';

/**
 * @typedef {{kind: string, text: string, link?: string, about?: string, details?: Record<string, unknown>}} Line
 * @typedef {Map<string, Line>} Lines
 * @typedef {{flow: string, time: string, message: string | null, replaced: boolean, events: any[], waits: import('./waits.js').Wait[],
 *   warnings?: string[], changed: Record<string, string>, cost: number, version: number | null, scores: import('./scores.js').Score[]}} Turn
 */

/** @param {Turn} turn */
export const isOpen = ({ events }) => events.at(-1)?.type !== 'end';

/** Adds an event of a run to its lines. @param {Lines} lines @param {any} event */
export function apply(lines, event) {
  if (event.type === 'text') {
    const before = lines.get(`m${event.message}`)?.text ?? (event.reply ? '' : `${event.agent}: `);
    lines.set(`m${event.message}`, { kind: event.reply ? 'reply' : 'note', text: before + event.text });
  } else if (event.type === 'withdraw') {
    for (const message of event.messages) lines.delete(`m${message}`);
  } else if (event.type === 'tool') {
    const { agent, name, result, status } = event;
    const text = `${name} ${brief(event.arguments, 70)} → ${status === 'failed' && result ? 'failed: ' : ''}${brief(result ?? status, 70)}`;
    lines.set(`c${event.call}`, { kind: `call ${status}`, text, details: { agent, arguments: event.arguments, result } });
  } else if (event.type === 'approval') {
    const { about, input, question } = event;
    const text = input ? `${about} asks: ${input.message}` : `${about} waits for an approval.`;
    lines.set(question, { kind: 'waits', about, text, link: `/approvals/${short(question)}` });
  } else if (event.type === 'answer') {
    const decision = event.by ? `${event.approved ? 'Approved' : 'Refused'} by ${event.by}` : 'Nobody has answered in time';
    lines.set(event.question, { kind: 'note', text: `${decision}: ${lines.get(event.question)?.about}` });
  } else if (event.type === 'retry') {
    lines.set('retry', { kind: 'note', text: `An attempt of ${event.agent} has failed: ${event.reason}` });
  } else if (event.type === 'end') {
    end(lines, event);
  }
  return lines;
}

/** The result counts, and not what a model has written on the way. @param {Lines} lines @param {{text: string, error: string | null}} event */
function end(lines, { text: result, error }) {
  const isShown = [...lines.values()].some(({ kind, text }) => kind === 'reply' && text.trim() === result.trim());
  for (const [key, line] of lines) {
    if (line.kind === 'waits') lines.set(key, { kind: 'note', text: `The question about ${line.about} was closed without an answer.` });
    if (line.kind === 'reply' && result && !isShown) line.kind = 'note';
  }
  if (!isShown && (result || !error)) lines.set('result', { kind: result ? 'reply' : 'note', text: result || 'The flow has no result.' });
  if (error) lines.set('error', { kind: 'bad', text: error });
}

/** @param {Line} line */
export function lineOf({ kind, text, link, details }) {
  if (details) return html`<li class=${kind}><details><summary>${inert(text)}</summary>${value(details)}</details></li>`;
  return html`<li class=${kind}>${longText(text)}${link ? html` <a class="link" href=${link}>Answer</a>` : ''}</li>`;
}

/** The recorded lines of a turn, those that only its stream has so far, and its waits. @param {Turn} turn @param {Lines} [streamed] */
function linesOf(turn, streamed) {
  if (turn.message === null) return new Map([['own', { kind: 'erased', text: 'The content of this turn was erased.' }]]);
  /** @type {Lines} */
  const lines = turn.events.reduce(apply, new Map([['own', { kind: 'own', text: turn.message }]]));
  if (isOpen(turn)) streamed?.forEach((line, key) => lines.set(key, line));
  for (const [question, values] of Object.entries(turn.changed)) {
    lines.set(question, { kind: 'changed', text: `${lines.get(question)?.text}, with ${values} instead of the agent's values` });
  }
  turn.warnings?.forEach((text) => lines.set(text, { kind: 'changed', text: `Warning: ${text}.` }));
  // An approval has its own line.
  turn.waits.filter(({ reason }) => reason !== 'approval').forEach((wait, place) => {
    lines.set(`w${place}`, { kind: 'waits', text: waitText(wait), link: wait.reason === 'decision' ? '/approvals' : undefined });
  });
  return lines;
}

/** @param {Turn} turn @param {Lines | undefined} streamed @param {boolean} mayRate */
export function turnOf(turn, streamed, mayRate) {
  const { cost, flow, message, replaced, scores, time, version, waits } = turn;
  const facts = [clock(time), cost && `${money(cost)}${isOpen(turn) ? ' used or reserved' : ''}`, version && `version ${version}`, isOpen(turn) && !waits.length && 'working…'];
  const lines = [...linesOf(turn, streamed)];
  const items = html`${repeat(lines, (/** @type {[string, Line]} */ [key]) => key, (/** @type {[string, Line]} */ [, line]) => lineOf(line))}
    <li class="about"><span><a class="link" href="/flows/${linked(flow)}">flow ${short(flow)}</a> · ${facts.filter(Boolean).join(' · ')}</span>
      ${mayRate && message !== null && !isOpen(turn) ? html`<manes-rating .flow=${flow} .scores=${scores}></manes-rating>` : ''}${scores.map(scoreLine)}</li>`;
  if (!replaced) return items;
  const hasCalls = turn.events.some(({ type }) => type === 'tool');
  return html`<li class="replaced"><p>An edit has replaced this turn.${hasCalls ? ' Its calls were not undone.' : ''}</p><ol>${items}</ol></li>`;
}
