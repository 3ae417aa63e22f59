// Replays flows under another manifest or with another component, and shows which calls would change.
import { LitElement, html } from './vendor/lit.js';
import { get, post } from './api.js';
import { inert } from './value.js';
import { linked } from './partitions.js';
import { many, short } from './words.js';

const FLOWS_MAX = 100;

/** What the reader has chosen and typed. It outlives the element, which ends when another tab is opened. */
const draft = { change: 'grants' };

class WhatIf extends LitElement {
  static properties = { flow: {}, change: { state: true }, results: { state: true }, progress: { state: true } };

  createRenderRoot() { return this; }

  constructor() {
    super();
    this.change = draft.change;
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
    try {
      this.manifest = (await get('manifest')).text;
    } catch (error) {
      this.progress = { error: error.message };
    }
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
    const run = { done: 0, all: 1, checked: 0, error: null };
    this.progress = run;
    this.results = [];
    try {
      const flows = last ? (await get(`flows?last=${FLOWS_MAX}`)).reverse() : [this.flow];
      run.all = flows.length;
      for (const { flow } of flows) {
        const found = await this.differences(flow, change);
        // Another run has started, or the page shows another flow.
        if (this.progress !== run) return;
        const isNew = ({ text, isUnchecked }) => !isUnchecked || !this.results.some((known) => known.text === text);
        this.results = [...this.results, ...(found ?? []).filter(isNew).map((result) => ({ ...result, flow }))];
        run.done += 1;
        run.checked += found ? 1 : 0;
      }
    } catch (error) {
      run.error = error.message;
    }
    this.requestUpdate();
  }

  /** The differences in a flow, and what was not checked. `null` if the change does not concern the flow. */
  async differences(flow, { agent, component, manifest }) {
    if (manifest !== undefined) {
      const { allowed, approvals, denied, missing, unchecked = [] } = await post(`flows/${flow}/policy`, { manifest });
      const advice = (one) => (one.allow_with ? `; allow with: ${one.allow_with}` : '');
      return [
        ...denied.map((one) => ({ ...one, text: `would be denied: ${one.what} (${one.rule})${advice(one)}` })),
        ...allowed.map((one) => ({ ...one, text: `would be allowed: ${one.what} (${one.rule})` })),
        ...approvals.map((one) => ({ ...one, text: `would need ${one.needs_approval ? 'an' : 'no'} approval: ${one.what} (${one.rule})` })),
        ...[...missing, ...unchecked].map((text) => ({ agent: '', call: null, text, isUnchecked: true })),
      ];
    }
    const view = flow === this.flow.flow ? this.flow : await get(`flows/${flow}?calls=false`);
    if (!view.activations.some((activation) => activation.agent === agent)) return null;
    const { reports, skipped } = await post(`flows/${flow}/replay`, { agent, component });
    return [
      ...reports.filter((report) => !report.identical).map((report) => ({ ...report, call: report.divergence.call ?? null, text: report.difference })),
      ...skipped.map((attempt) => ({ ...attempt, call: null, text: `not replayed: ${attempt.why}`, isUnchecked: true })),
    ];
  }

  /** Keeps an edit. The earlier results say nothing about it. */
  edit(name, value) {
    draft[name] = value;
    Object.assign(this, { change: draft.change, results: [], progress: null });
  }

  render() {
    const agents = [...new Set(this.flow.activations.map((activation) => activation.agent))];
    const choice = (name, text) => html`<button type="button" aria-pressed=${this.change === name} @click=${() => this.edit('change', name)}>${text}</button>`;
    return html`<div class="what-if" @input=${({ target }) => this.edit(target.name, target.value)}>
      <p class="lead">Which calls would change? A replay uses the recorded answers and changes nothing. It judges grants and rules, and names the other changes.</p>
      <div class="chips" role="group" aria-label="Change">${choice('grants', 'Other grants')}${choice('component', 'Another component')}</div>
      ${this.change === 'grants'
        ? html`<textarea name="manifest" rows="9" spellcheck="false" aria-label="Manifest" .value=${draft.manifest ?? this.manifest ?? ''}></textarea>`
        : html`<p class="fields-row"><label>Agent <select name="agent">${agents.map((agent) => html`<option ?selected=${agent === draft.agent}>${agent}</option>`)}</select></label>
          <label>Component <input name="component" placeholder="/home/ada/hello/new.wasm" .value=${draft.component ?? ''}></label></p>`}
      <p class="fields-row"><button class="run" @click=${() => this.check(false)}>Check this flow</button>
        <button class="run" @click=${() => this.check(true)}>Check the last ${FLOWS_MAX} flows</button></p>
      <div role="status">${this.summary()}</div>
      <ol class="differences">${this.results.map((result) => this.difference(result))}</ol></div>`;
  }

  summary() {
    if (!this.progress) return '';
    const { all, checked, done, error } = this.progress;
    if (error) return html`<pre class="bad">${error.split('\n').map(inert).join('\n')}</pre>`;
    const flows = done < all ? `${done} of ${many(all, 'flow')} checked` : `${many(checked, 'flow')} checked`;
    const differences = this.results.filter(({ isUnchecked }) => !isUnchecked).length;
    const rest = differences < this.results.length ? html`<b class="unchecked">Not everything was checked.</b>` : '';
    if (differences) return html`${flows}, <b class="bad">${many(differences, 'difference')}</b>. ${rest}`;
    if (rest || done < all || !checked) return rest || flows;
    return html`${flows}, <b class="good">no difference</b>`;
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
