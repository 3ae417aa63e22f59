// Replays flows under another manifest or with another component, and shows which calls would change.
import { LitElement, html } from './vendor/lit.js';
import { get, post } from './api.js';
import { inert } from './value.js';
import { linked } from './partitions.js';
import { many, short } from './words.js';

const FLOWS_MAX = 100;

class WhatIf extends LitElement {
  static properties = { flow: {}, change: { state: true }, results: { state: true }, progress: { state: true } };

  createRenderRoot() { return this; }

  constructor() {
    super();
    this.change = 'grants';
    this.results = [];
  }

  willUpdate(changed) {
    if (!changed.has('flow') || this.flow.flow === this.last) return;
    this.last = this.flow.flow;
    this.results = [];
    this.progress = null;
  }

  async connectedCallback() {
    super.connectedCallback();
    this.manifest = (await get('manifest')).text;
    this.requestUpdate();
  }

  disconnectedCallback() {
    super.disconnectedCallback();
    this.progress = null;
  }

  /** Checks flows one after the other, so that the first results appear at once. */
  async check(last) {
    const field = (name) => this.querySelector(name)?.value;
    const change = { manifest: field('textarea'), agent: field('[name=agent]'), component: field('[name=component]') };
    const run = { done: 0, all: 1, error: null };
    this.progress = run;
    this.results = [];
    try {
      const flows = last ? (await get(`flows?last=${FLOWS_MAX}`)).reverse() : [this.flow];
      run.all = flows.length;
      for (const { flow } of flows) {
        const found = await this.differences(flow, change);
        // Another run has started, or the page shows another flow.
        if (this.progress !== run) return;
        this.results = [...this.results, ...found.map((result) => ({ ...result, flow }))];
        run.done += 1;
      }
    } catch (error) {
      run.error = error.message;
    }
    this.requestUpdate();
  }

  async differences(flow, { agent, component, manifest }) {
    if (manifest !== undefined) {
      const { allowed, approvals, denied, missing } = await post(`flows/${flow}/policy`, { manifest });
      const advice = (one) => (one.allow_with ? `; allow with: ${one.allow_with}` : '');
      return [
        ...denied.map((one) => ({ ...one, text: `would be denied: ${one.what} (${one.rule})${advice(one)}` })),
        ...allowed.map((one) => ({ ...one, text: `would be allowed: ${one.what} (${one.rule})` })),
        ...approvals.map((one) => ({ ...one, text: `would need ${one.needs_approval ? 'an' : 'no'} approval: ${one.what} (${one.rule})` })),
        ...missing.map((text) => ({ agent: '', call: null, text })),
      ];
    }
    const view = flow === this.flow.flow ? this.flow : await get(`flows/${flow}?calls=false`);
    if (!view.activations.some((activation) => activation.agent === agent)) return [];
    const { reports, skipped } = await post(`flows/${flow}/replay`, { agent, component });
    return [
      ...reports.filter((report) => !report.identical).map((report) => ({ ...report, call: report.divergence.call ?? null, text: report.difference })),
      ...skipped.map((attempt) => ({ ...attempt, call: null, text: `not replayed: ${attempt.why}` })),
    ];
  }

  render() {
    const agents = [...new Set(this.flow.activations.map((activation) => activation.agent))];
    const choice = (name, text) => html`<button type="button" aria-pressed=${this.change === name} @click=${() => { this.change = name; this.results = []; this.progress = null; }}>${text}</button>`;
    return html`<div class="what-if">
      <p class="lead">Which calls would change? A replay uses the recorded answers and changes nothing. Budgets and limits are not checked.</p>
      <div class="chips" role="group" aria-label="Change">${choice('grants', 'Other grants')}${choice('component', 'Another component')}</div>
      ${this.change === 'grants'
        ? html`<textarea rows="9" spellcheck="false" aria-label="Manifest" .value=${this.manifest ?? ''}></textarea>`
        : html`<p class="fields-row"><label>Agent <select name="agent">${agents.map((agent) => html`<option>${agent}</option>`)}</select></label>
          <label>Component <input name="component" placeholder="/home/ada/hello/new.wasm"></label></p>`}
      <p class="fields-row"><button class="run" @click=${() => this.check(false)}>Check this flow</button>
        <button class="run" @click=${() => this.check(true)}>Check the last ${FLOWS_MAX} flows</button></p>
      <div role="status">${this.summary()}</div>
      <ol class="differences">${this.results.map((result) => this.difference(result))}</ol></div>`;
  }

  summary() {
    if (!this.progress) return '';
    const { all, done, error } = this.progress;
    if (error) return html`<pre class="bad">${error.split('\n').map(inert).join('\n')}</pre>`;
    const flows = done < all ? `${done} of ${many(all, 'flow')} checked` : `${many(all, 'flow')} checked`;
    if (this.results.length) return html`${flows}, <b class="bad">${many(this.results.length, 'difference')}</b>`;
    return done < all ? flows : html`${flows}, <b class="good">no difference</b>`;
  }

  difference({ activation, agent, attempt, call, flow, text }) {
    const isCall = (step) => step.call === call && step.parent === null
      && step.activation.activation === activation && step.activation.attempt === attempt;
    const step = this.flow.flow === flow && this.flow.steps.find(isCall);
    const address = `/flows/${linked(flow)}${step ? `?at=${step.record}` : ''}`;
    return html`<li><a class="link" href=${address}>${short(flow)}</a> <b>${agent}</b>${call ? ` call ${call}` : ''} ${inert(text)}</li>`;
  }
}
customElements.define('manes-what-if', WhatIf);
