// A fork beside its original flow: the calls of both attempts with the same numbers in the same rows.
import { LitElement, classMap, html } from './vendor/lit.js';
import { callKind, callName, callSummary } from './calls.js';
import { brief, inert } from './value.js';
import { loadFlow } from './view.js';
import { linked } from './partitions.js';

/** The agent's own calls in one activation, by their numbers. */
const ownCalls = (view, activation) => new Map(view.calls
  .filter((step) => step.parent === null && step.activation.activation === activation)
  .map((step) => [step.call, step]));

const isSame = (one, other) => JSON.stringify([one?.function, one?.args, one?.outcome]) === JSON.stringify([other?.function, other?.args, other?.outcome]);
const result = (view) => view.events.findLast((event) => event.result)?.data;

class Forked extends LitElement {
  static properties = { flow: {}, original: { state: true }, error: { state: true } };

  createRenderRoot() { return this; }

  async willUpdate(changed) {
    const { fork } = this.flow;
    if (!changed.has('flow') || this.original?.flow === fork.flow) return;
    this.original = null;
    try {
      this.original = await loadFlow(fork.flow);
    } catch (error) {
      this.error = error;
    }
  }

  render() {
    if (this.error) return html`<p class="lead">${this.error.message}</p>`;
    if (!this.original) return html`<p class="lead">Loading the original flow…</p>`;
    const { fork } = this.flow;
    const before = ownCalls(this.original, fork.activation);
    // A workflow that continues around the forked agent begins first.
    const agent = this.original.activations.find(({ activation }) => activation === fork.activation)?.agent;
    const after = ownCalls(this.flow, this.flow.activations.find((one) => one.agent === agent)?.activation);
    const numbers = [...new Set([...before.keys(), ...after.keys()])].sort((one, other) => one - other);
    const side = (step) => {
      if (!step) return html`<td></td>`;
      const { asked, answered } = callSummary(step);
      return html`<td><i class=${callKind(step)}></i><b>${inert(callName(step))}</b> ${asked} ${answered ? html`<em>→ ${answered}</em>` : ''}</td>`;
    };
    const row = (number) => {
      const [one, other] = [before.get(number), after.get(number)];
      return html`<tr class=${classMap({ same: isSame(one, other) })}><th>${number}</th>${side(one)}${side(other)}</tr>`;
    };
    const ends = (view) => html`<td>${brief(result(view) ?? view.status, 200)}</td>`;
    return html`<table class="forked"><thead><tr><th></th>
      <th><a class="link" href="/flows/${linked(fork.flow)}">Original flow</a></th><th>This fork, from call ${fork.call}</th></tr></thead>
      <tbody>${numbers.map(row)}<tr><th>End</th>${ends(this.original)}${ends(this.flow)}</tr></tbody></table>`;
  }
}

customElements.define('manes-forked', Forked);
