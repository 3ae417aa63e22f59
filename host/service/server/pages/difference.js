// A recorded turn beside its new run.
import { html } from './vendor/lit.js';
import { VERDICTS, isErased } from './findings.js';
import { inert, longText, singleValues } from './value.js';
import { linked } from './partitions.js';
import { duration, many, money, short } from './words.js';

/** @import {Action, Compared, Outcome} from './findings.js' */

/** Longer answers get no marks, because the work grows with the square of their length. */
const WORDS_MAX = 600;
/** @type {Record<string, string>} */
const CHANGES = { same: 'is the same', changed: 'has other values', new: 'is new', missing: 'is missing', unreached: 'was not reached' };

/** Both texts, with marks on the words outside their longest common sequence. @param {string[]} texts */
function marked(texts) {
  const [old, now] = texts.map((text) => inert(text).split(/(?<=\s)(?=\S)/));
  if (Math.max(old.length, now.length) > WORDS_MAX) return texts.map((text) => longText(text));
  const [a, b] = [old, now].map((words) => words.map((word) => word.trim()));
  const common = Array.from({ length: a.length + 1 }, () => new Uint16Array(b.length + 1));
  for (let i = a.length - 1; i >= 0; i--) {
    for (let j = b.length - 1; j >= 0; j--) common[i][j] = a[i] === b[j] ? common[i + 1][j + 1] + 1 : Math.max(common[i + 1][j], common[i][j + 1]);
  }
  const kept = [new Set(), new Set()];
  for (let i = 0, j = 0; i < a.length && j < b.length;) {
    if (a[i] === b[j]) [i++, j++].forEach((place, side) => kept[side].add(place));
    else if (common[i + 1][j] >= common[i][j + 1]) i++;
    else j++;
  }
  return [old, now].map((words, side) => words.map((word, place) => (kept[side].has(place) ? word : html`<mark>${word}</mark>`)));
}

/** @param {string} text */
const absent = (text) => html`<span class="dim">${text}</span>`;

/** @param {unknown} title @param {unknown[]} sides */
const pair = (title, [before, after]) => html`<div class="pair"><h4>${title}</h4>
  <div><span class="sr">Recorded: </span>${before}</div><div><span class="sr">New: </span>${after}</div></div>`;

/** @param {Action} action */
function actionOf({ after, approval, before, change, fields, reworded, target }) {
  /** The paths of the host have no positions of lists. @param {string} path */
  const isFree = (path) => reworded.some((free) => !fields.includes(free) && free === path.replace(/\.\d+(?=\.|$)/g, ''));
  /** @param {unknown} own @param {unknown} other */
  const side = (own, other) => {
    const others = new Map(singleValues(other).map(([path, text]) => [path, text]));
    return singleValues(own).map(([path, text]) => {
      const differs = change === 'changed' && others.get(path) !== text && !isFree(path);
      return html`<p class="text"><span class="dim">${inert(path)}</span> ${differs ? html`<mark>${longText(text)}</mark>` : longText(text)}</p>`;
    });
  };
  const none = absent(change === 'unreached' ? 'The run had stopped.' : `not ${approval ? 'asked' : 'called'}`);
  const state = change === 'same' && reworded.length ? 'differs only in free text' : CHANGES[change];
  return pair(
    html`${approval ? 'The approval of ' : ''}<code>${inert(target)}</code> <span class=${/^(same|unreached)$/.test(change) ? '' : 'bad'}>${state}</span>`,
    [change === 'new' ? none : side(before, after), /^(missing|unreached)$/.test(change) ? none : side(after, before)],
  );
}

/** @param {Compared} turn */
export function difference(turn) {
  const { actions, after, again, before, flow, judged, message, reason, stopped, verdict } = turn;
  const title = html`<h3><a class="link" href="/flows/${linked(flow)}">flow ${short(flow)}</a> ${VERDICTS[verdict]}</h3>`;
  if (isErased(turn)) return html`<article class="difference ${verdict}">${title}<p class="lead">The content of this turn was erased.</p></article>`;
  const sides = [before, after];
  const texts = sides.map(({ answer }) => answer);
  const answers = texts.every(Boolean) ? marked(texts) : texts.map((text) => (text ? longText(text) : absent('no answer')));
  /** @param {Outcome} outcome @param {number} side */
  const answer = ({ error }, side) => html`<p class="lines">${answers[side]}</p>${error ? html`<p class="bad">${longText(error)}</p>` : ''}`;
  /** @param {Outcome} outcome */
  const usage = ({ cost, tokens, model_ms: ms }) => `${money(cost)}, ${many(tokens, 'token')}, ${duration(ms * 1e6)}`;
  return html`<article class="difference ${verdict}">${title}
    <div class="lines asked">${longText(message)}</div>
    ${stopped ? html`<p class="bad">The new run did not reach its end: ${inert(stopped)}</p>` : ''}
    ${again ? html`<p class="dim">A second run of the old version ${VERDICTS[again]}.</p>` : ''}
    <div class="pair" aria-hidden="true"><b>Recorded</b><b>New</b></div>
    ${actions.map(actionOf)}${pair('Answer', sides.map(answer))}
    ${judged || reason ? html`<p class="judged"><b class=${judged === 'worse' ? 'bad' : ''}>${judged ? `The judge finds the new answer ${inert(judged)}.` : 'The judge gave no verdict.'}</b> ${inert(reason ?? '')}</p>` : ''}
    ${sides.some(({ denials }) => denials.length) ? pair('Denials', sides.map(({ denials }) => inert(denials.join(', ')) || absent('none'))) : ''}
    ${stopped ? '' : pair('Cost and time of models', sides.map(usage))}</article>`;
}
