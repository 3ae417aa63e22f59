// Agents and capabilities: their grants and their work.
import { LitElement, html } from './vendor/lit.js';
import { get, isDivided } from './api.js';
import { inert } from './value.js';
import { short } from './words.js';

const WAITS = {
  answer: 'for an answer of',
  turn: 'in the queue of',
  budget: 'for a budget',
  slot: 'for a slot',
  thread: 'behind earlier events of their threads',
};

const RELOAD_MS = 1000;

class Agents extends LitElement {
  static properties = {
    /** Grows when the ledger has new records. */
    records: { type: Number },
    deployed: { state: true },
  };

  createRenderRoot() { return this; }

  disconnectedCallback() {
    super.disconnectedCallback();
    clearTimeout(this.reload);
    this.reload = null;
  }

  willUpdate(changed) {
    if (!changed.has('records') || this.reload) return;
    this.reload = setTimeout(() => { this.reload = null; this.load(); }, this.deployed ? RELOAD_MS : 0);
  }

  async load() {
    try {
      Object.assign(this, { deployed: await get('deployments'), error: null });
    } catch (error) {
      this.error = error;
      this.requestUpdate();
    }
  }

  render() {
    if (!this.deployed) return html`<main class="page">${this.error ? this.error.message : ''}</main>`;
    const { agents, capabilities, rule_problems: problems } = this.deployed;
    return html`<main class="page"><h1>Agents</h1>
      <p class="lead">${isDivided()
        ? html`The numbers are sums over the partitions. Change the agents with <code>manes deploy</code>.`
        : html`Load, swap and unload them with <code>manes load NAME</code>, <code>manes swap NAME</code> and <code>manes unload NAME</code>.`}</p>
      ${problems.length ? html`<section class="asks problems" aria-label="Problems of rules"><p><b>These rules do not do what they say</b></p>${problems.map((problem) => this.problem(problem))}</section>` : ''}
      <div class="wide" role="region" aria-label="Agents" tabindex="0"><table>
        <thead><tr><th>Agent</th><th>Subscribes to</th><th>May use</th><th class="r">Queued</th><th class="r">Running</th><th class="r">Waiting</th><th>Component</th></tr></thead>
        <tbody>${agents.map((agent) => this.agent(agent))}</tbody></table></div>
      ${capabilities.length ? html`<h2>Capabilities</h2><div class="wide" role="region" aria-label="Capabilities" tabindex="0"><table>
        <thead><tr><th>Capability</th><th>Provides</th><th>May use</th><th>Component</th></tr></thead>
        <tbody>${capabilities.map((capability) => this.capability(capability))}</tbody></table></div>` : ''}
      <p class="lead">Events that failed are listed as <a class="link" href="/letters">dead letters</a>.</p>
    </main>`;
  }

  problem(text) {
    return html`<p>${text.split('`').map((part, index) => (index % 2 ? html`<code>${inert(part)}</code>` : inert(part)))}</p>`;
  }

  state(state) {
    return state === 'ready' ? '' : html` <em class="bad">${state}</em>`;
  }

  grants(lines) {
    if (!lines.length) return html`<span class="dim">nothing beyond its event</span>`;
    return html`<code class="lines">${lines.map(inert).join('\n')}</code>`;
  }

  agent({ asking, budgets, component, grants, held_back: heldBack, name, parked, queued, running, state, subscribe, waits }) {
    const wait = ({ count, endpoint, reason }) => html`<span class="budget">${count} ${WAITS[reason]} <code>${endpoint ? `[${endpoint}]` : ''}</code></span>`;
    const budget = ({ budget: text, percent, shared, used }) => html`<span class="budget"><code>${text}</code> ${used} used${shared ? ' by all agents' : ''}${isDivided() ? `; the fullest partition is at ${percent}% of its share` : ''} <meter min="0" max="100" high="80" value=${percent} aria-label="Used part of the budget ${text}"></meter></span>`;
    return html`<tr><td><b>${name}</b>${this.state(state)}</td><td data-label="Subscribes to"><code class="lines">${subscribe.join('\n')}</code></td>
      <td data-label="May use">${this.grants(grants)}${budgets.map(budget)}</td><td data-label="Queued" class="r">${queued}${heldBack ? html`<span class="budget">${heldBack}</span>` : ''}</td>
      <td data-label="Running" class="r">${running}</td><td data-label="Waiting" class="r">${parked}${asking ? html`<a class="budget link" href="/approvals">${asking === parked ? 'all' : asking} for people</a>` : ''}${waits.map(wait)}</td>
      <td data-label="Component"><code class="dim">${short(component ?? '')}</code></td></tr>`;
  }

  capability({ component, exports, grants, name, state }) {
    return html`<tr><td><b>${name}</b>${this.state(state)}</td><td data-label="Provides"><code class="lines">${exports.filter((name) => name.includes(':')).join('\n')}</code></td>
      <td data-label="May use">${this.grants(grants)}</td><td data-label="Component"><code class="dim">${short(component)}</code></td></tr>`;
  }
}
customElements.define('manes-agents', Agents);
