// The first page: cost, flows, failures and waiting times over time, by agent or by user.
import { html } from './vendor/lit.js';
import { get, isDivided } from './api.js';
import { days, go, here } from './address.js';
import { chart } from './chart.js';
import { Page } from './page.js';
import { dayFields } from './period.js';
import { inert } from './value.js';
import { count, duration, money } from './words.js';

/**
 * @typedef {Record<string, number>} Usage
 * @typedef {{name: string, steps: Usage[]}} Series
 * @typedef {{since_ns: number, step_min: number, complete: boolean, exact: boolean, total: Usage[], agents: Series[], users: Series[]}} UsageView
 * @typedef {{title: string, sum: string, per?: string, text: (value: number) => string}} Measure
 */

const MINUTE_MS = 60_000;
const DAY_MIN = 1440;
/** The periods that end now, in minutes. @type {Record<string, number>} */
const PERIODS = { hour: 60, day: DAY_MIN, week: 7 * DAY_MIN, month: 30 * DAY_MIN };
const STEPS_MIN = [5, 15, 60, 360, DAY_MIN];
const STEPS_MAX = 50;
/** The number of names that have a colour of their own. */
const COLOURS = 6;

/** @param {number} ms */
const time = (ms) => duration(ms * 1e6);
/** @type {Measure[]} */
const MEASURES = [
  { title: 'Cost', sum: 'cost', text: money },
  { title: 'Flows', sum: 'flows', text: count },
  { title: 'Failures', sum: 'failures', text: count },
  { title: 'Wait for an agent', sum: 'queued_ms', per: 'starts', text: time },
  { title: 'Wait for people', sum: 'asked_ms', per: 'answers', text: time },
];

/** The sum or the average over some steps. @param {Measure} measure @param {Usage[]} steps */
function amount({ sum, per }, steps) {
  /** @param {string} key */
  const total = (key) => steps.reduce((all, step) => all + step[key], 0);
  return per ? total(sum) / (total(per) || 1) : total(sum);
}

/** @param {Measure} measure @param {Usage[]} steps */
const summary = (measure, steps) => (measure.per && !steps.some((step) => step[measure.per ?? '']) ? '–' : measure.text(amount(measure, steps)));

/** The period in the address, with steps that begin at round local times. */
function period() {
  const chosen = days();
  const until = Math.min(Date.now(), Number(chosen.until_ns ?? Infinity) / 1e6);
  const minutes = PERIODS[here().query.get('last') ?? ''] ?? DAY_MIN;
  const since = chosen.since_ns ? Number(chosen.since_ns) / 1e6 : until - minutes * MINUTE_MS;
  const step = STEPS_MIN.find((length) => (until - since) / MINUTE_MS / length <= STEPS_MAX) ?? DAY_MIN;
  const local = since - new Date(since).getTimezoneOffset() * MINUTE_MS;
  // Without an end, the host takes its own clock, which may be ahead.
  const end = chosen.until_ns && { until_ns: chosen.until_ns };
  return new URLSearchParams({ since_ns: `${Math.round(since - local % (step * MINUTE_MS))}000000`, step_min: String(step), ...end });
}

/** @param {UsageView} view */
function labels({ since_ns: since, step_min: step, total }) {
  const [hasDay, hasTime] = [total.length * step > DAY_MIN + step, step < DAY_MIN];
  const format = new Intl.DateTimeFormat('en-GB', { ...(hasDay && { day: 'numeric', month: 'short' }), ...(hasTime && { hour: '2-digit', minute: '2-digit' }) });
  return total.map((_, place) => format.format(Math.round(since / 1e6) + place * step * MINUTE_MS));
}

/** @param {Series} series */
const nameOf = ({ name }) => (name ? inert(name) : '(forgotten)');

/** @extends {Page<UsageView>} */
class Overview extends Page {
  async read() {
    const view = await get(`usage?${period()}`);
    if (!view.complete) this.timer = setTimeout(() => this.load());
    return view;
  }

  render() {
    const { query } = here();
    const by = query.get('by') === 'user' ? 'user' : 'agent';
    const last = query.has('from') || query.has('to') ? '' : query.get('last') ?? 'day';
    /** @param {string} text @param {boolean} isOn @param {object} changes */
    const chip = (text, isOn, changes) => html`<button aria-pressed=${isOn} @click=${() => go('overview', '', changes, true)}>${text}</button>`;
    return html`<main class="page"><h1>Overview</h1>
      <div class="filters">
        <div class="chips" role="group" aria-label="Period">${Object.keys(PERIODS).map((name) => chip(`Last ${name}`, name === last, { last: name, from: null, to: null }))}</div>
        ${dayFields()}
        <div class="chips" role="group" aria-label="Split">${['agent', 'user'].map((name) => chip(`By ${name}`, name === by, { by: name }))}</div></div>
      ${this.problem()}${this.data && !this.error ? this.figures(this.data, by) : ''}</main>`;
  }

  /** @param {UsageView} view @param {'agent' | 'user'} by */
  figures(view, by) {
    const all = by === 'user' ? view.users : view.agents;
    /** @param {Measure} measure */
    const chartOf = (measure) => {
      /** @param {Usage[]} steps */
      const values = (steps) => steps.map((step) => amount(measure, [step]));
      // One flow can pass through several agents, so their parts do not add up.
      const named = measure.sum === 'flows' && by === 'agent' ? [] : all.slice(0, COLOURS);
      const lines = named.map((series, place) => ({ name: nameOf(series), colour: `c${place}`, values: values(series.steps) }));
      const rest = values(view.total).map((total, step) => total - (measure.per ? 0 : lines.reduce((sum, line) => sum + line.values[step], 0)));
      const other = { name: measure.per || !lines.length ? 'all' : 'others', colour: 'rest', values: rest };
      const isAverage = Boolean(measure.per);
      const text = `${summary(measure, view.total)}`;
      return chart({ ...measure, title: `${measure.title}${isAverage ? ', on average' : ''}`, summary: text, isAverage, lines: isAverage ? [other, ...lines] : [...lines, other], labels: labels(view) });
    };
    return html`${view.complete ? '' : html`<p class="dim" role="status">The host is still counting.</p>`}
      <div class="charts">${MEASURES.map(chartOf)}</div>
      ${view.total.some(({ failures }) => failures) ? html`<p class="lead">A failure leaves a <a class="link" href="/letters">dead letter</a>, until someone retries or dismisses it.</p>` : ''}
      ${all.length ? this.table(all, by) : html`<p class="lead">No ${by} was active in this period. <a class="link" href="/chat">Chat</a> with an agent to start a flow.</p>`}
      ${view.exact ? '' : html`<p class="dim">Some of these rows ${isDivided() ? 'may be' : 'are'} too low, because more than 100 users or agents were active at once${isDivided() ? ', or because each partition reports only ten agents' : ''}. The totals are exact.</p>`}`;
  }

  /** @param {Series[]} all @param {'agent' | 'user'} by */
  table(all, by) {
    const titles = MEASURES.map(({ title }) => (title === 'Flows' && by === 'agent' ? 'Events' : title));
    /** @param {Series} series @param {number} place */
    const row = (series, place) => html`<tr><td><i class="swatch ${place < COLOURS ? `c${place}` : 'rest'}"></i>
        ${by === 'user' && series.name ? html`<a class="link" href="/flows?${new URLSearchParams({ user: series.name })}">${nameOf(series)}</a>` : html`<b>${nameOf(series)}</b>`}</td>
      ${MEASURES.map((measure, column) => html`<td class="r" data-label=${titles[column]}>${summary(measure, series.steps)}</td>`)}</tr>`;
    return html`<div class="wide" role="region" aria-label="The ${by}s with the highest cost" tabindex="0"><table>
      <thead><tr><th>${by === 'user' ? 'User' : 'Agent'}</th>${titles.map((title) => html`<th class="r">${title}</th>`)}</tr></thead>
      <tbody>${all.map(row)}</tbody></table></div>`;
  }
}
customElements.define('manes-overview', Overview);
