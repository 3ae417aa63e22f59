// The runs of `manes eval` on recorded turns: their list, and the page of one.
import { html, repeat } from './vendor/lit.js';
import { get, getText } from './api.js';
import { go, here } from './address.js';
import { difference } from './difference.js';
import { VERDICTS, findings, isErased } from './findings.js';
import { Page } from './page.js';
import { chosenPartition, ofChosenPartition, partitionField } from './partitions.js';
import { exactJson, inert } from './value.js';
import { clock, count, duration, many, money } from './words.js';

/**
 * @import {Compared} from './findings.js'
 * @typedef {{id: string, time: string, about: string, spent: number}} Head
 * @typedef {ReturnType<typeof findings>[number]} Subject
 * @typedef {Head & {untried: string[], turns: Compared[], subjects: Subject[]}} View
 */

const TURNS_SHOWN = 20;
const FINDINGS_SHOWN = 6;
/** Actions, answers and denials are listed even without a finding. */
const MAIN_SUBJECTS = 3;

/** @extends {Page<(Head & Record<string, number>)[]>} */
class Comparisons extends Page {
  /** The partition to which `data` belongs. */
  partition = chosenPartition();

  read() {
    if (this.partition !== chosenPartition()) Object.assign(this, { partition: chosenPartition(), data: undefined, error: '' });
    // A new comparison adds no record to the ledger.
    return get('comparisons', ofChosenPartition()).finally(() => { if (this.isConnected) this.loadSoon(); });
  }

  render() {
    const verdicts = Object.entries(VERDICTS);
    const rows = this.data?.map((run) => html`<tr><td><a class="link lines" href="/comparisons/${run.id}${this.partition ? `?partition=${this.partition}` : ''}">${inert(run.about)}</a></td>
      ${verdicts.map(([name, text]) => html`<td data-label=${text} class="r ${name === 'acted' && run.acted ? 'bad' : ''}">${count(run[name])}</td>`)}
      <td data-label="spent" class="r">${money(run.spent)}</td><td data-label="time" class="r">${clock(run.time)}</td></tr>`);
    return html`<main class="page"><h1>Comparisons</h1>${partitionField()}${this.problem()}
      <p class="lead">${rows?.length === 0 ? 'There is no comparison yet. ' : ''}To try your current files on recorded turns, run <code>manes eval --since 7d${this.partition ? ` --partition ${this.partition}` : ''}</code>.</p>
      ${rows?.length ? html`<div class="wide" role="region" aria-label="Comparisons" tabindex="0"><table>
        <thead><tr><th>what was compared</th>${verdicts.map(([, text]) => html`<th class="r">${text}</th>`)}<th class="r">spent</th><th class="r">time</th></tr></thead>
        <tbody>${rows}</tbody></table></div>` : ''}</main>`;
  }
}
customElements.define('manes-comparisons', Comparisons);

/** A run that was stopped or erased would look cheap, so it does not count. @param {Compared[]} turns */
function averages(turns) {
  const ended = turns.filter((turn) => !turn.stopped && !isErased(turn));
  /** @param {string} label @param {'cost' | 'tokens' | 'model_ms'} name @param {(amount: number) => string} show */
  const row = (label, name, show) => {
    const sums = ended.reduce(([old, now], { before, after }) => [old + before[name], now + after[name]], [0, 0]);
    return html`<p>${label}: <b>${sums.map((sum) => show(sum / ended.length)).join(' → ')}</b></p>`;
  };
  return html`<section><h2>An average turn</h2>${ended.length
    ? [row('Cost', 'cost', money), row('Tokens', 'tokens', (tokens) => count(Math.floor(tokens))), row('Time of models', 'model_ms', (ms) => duration(ms * 1e6))]
    : html`<p class="dim">No turn has two complete runs.</p>`}</section>`;
}

/** @extends {Page<View>} */
class Comparison extends Page {
  /** The filters are apart from `address`, so that they need no new request. */
  static properties = { ...Page.properties, filters: {} };

  async read() {
    /** @type {Head & {untried: string[], turns: Compared[]}} */
    const view = exactJson(await getText(`comparisons/${here().id}`, ofChosenPartition()));
    const turns = Object.keys(VERDICTS).flatMap((name) => view.turns.filter(({ verdict }) => verdict === name));
    return { ...view, turns, subjects: findings(turns) };
  }

  /** @param {Record<string, string | number | null>} changes */
  async show(changes) {
    go('comparisons', here().id, { page: null, ...changes });
    await new Promise(requestAnimationFrame);
    const title = /** @type {HTMLElement | null} */ (this.querySelector('#turns'));
    title?.focus({ preventScroll: true });
    title?.scrollIntoView();
  }

  /** A button that leaves only the turns with a verdict or a finding. @param {string} only @param {number} turns @param {string} text */
  choice(only, turns, text) {
    const isChosen = here().query.get('only') === only;
    return html`<button aria-pressed=${isChosen} @click=${() => this.show({ only: isChosen ? null : only })}><b>${count(turns)}</b> <span>${inert(text)}</span></button>`;
  }

  /** @param {Subject} subject */
  subject({ subject, found }) {
    const lines = found.map(([text, turns]) => this.choice(text, turns.size, text));
    const rest = lines.splice(FINDINGS_SHOWN);
    return html`<section><h2>${subject}</h2>${lines.length ? lines : html`<p class="dim">No difference was found.</p>`}
      ${rest.length ? html`<details><summary>${count(rest.length)} more</summary>${rest}</details>` : ''}</section>`;
  }

  /** @param {Compared[]} all @param {Subject[]} subjects */
  turns(all, subjects) {
    const { id, query } = here();
    const [only, text] = [query.get('only'), query.get('text') ?? ''];
    const found = new Map(subjects.flatMap((subject) => subject.found)).get(only ?? '');
    const turns = all.filter((turn) => (!only || turn.verdict === only || found?.has(turn))
      && [turn.flow, turn.message, turn.before.answer, turn.after.answer].some((part) => part.toLowerCase().includes(text.toLowerCase())));
    const pages = Math.ceil(turns.length / TURNS_SHOWN);
    const page = Math.max(1, Math.min(pages, Math.floor(Number(query.get('page'))) || 1));
    const pager = pages > 1 ? html`<p class="pager"><button class="run" ?disabled=${page === 1} @click=${() => this.show({ page: page - 1 })}>Previous</button>
      Page ${page} of ${pages} <button class="run" ?disabled=${page === pages} @click=${() => this.show({ page: page + 1 })}>Next</button></p>` : '';
    /** @param {Event & {target: HTMLInputElement}} event */
    const search = (event) => go('comparisons', id, { text: event.target.value || null, page: null }, true);
    return html`<h2 id="turns" tabindex="-1">${many(turns.length, 'turn')}${only ? `: ${inert(found ? only : VERDICTS[only] ?? only)}` : ''}</h2>
      <div class="filters"><div class="days"><input type="search" aria-label="Find a message or answer" placeholder="Find a message or answer" size="26" .value=${text} @input=${search}></div>
        ${only ? html`<button class="link" @click=${() => this.show({ only: null })}>Show all turns</button>` : ''}${pager}</div>
      ${repeat(turns.slice((page - 1) * TURNS_SHOWN, page * TURNS_SHOWN), (/** @type {Compared} */ turn) => turn.flow, difference)}${pager}`;
  }

  render() {
    if (!this.data || this.error) return html`<main class="page"><h1>Comparison</h1>${this.problem()}</main>`;
    const { about, spent, subjects, time, turns, untried } = this.data;
    const verdicts = Object.entries(VERDICTS);
    const chance = verdicts.map(([name, text]) => `${count(turns.filter(({ again }) => again === name).length)} ${text}`);
    return html`<main class="page"><div class="comparison"><h1>${many(turns.length, 'turn')}, ${inert(about)}</h1>
      <p class="lead">This comparison began at ${clock(time)}, and spent ${money(spent)} on models.</p>
      ${untried.map((code) => html`<p class="bad">Not tried: ${inert(code)} has changed, and its calls got their recorded results.</p>`)}
      <div class="verdicts">${verdicts.map(([name, text]) => this.choice(name, turns.filter(({ verdict }) => verdict === name).length, text))}</div>
      ${turns.some(({ again }) => again) ? html`<p class="lead">By chance, when the old version ran again, ${chance.join(', ')}.</p>` : ''}
      <div class="findings">${subjects.slice(0, MAIN_SUBJECTS).map((subject) => this.subject(subject))}${averages(turns)}
        ${subjects.slice(MAIN_SUBJECTS).filter(({ found }) => found.length).map((subject) => this.subject(subject))}</div>
      ${this.turns(turns, subjects)}</div></main>`;
  }
}
customElements.define('manes-comparison', Comparison);
