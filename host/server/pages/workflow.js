// A run of a workflow, on the drawing of its steps.
import { LitElement, html, nothing } from './vendor/lit.js';
import { go } from './address.js';
import { inert } from './value.js';
import { many, short } from './words.js';

/** The state of a call as a part of a step. */
const callPart = (call) => ({ status: call.denied || call.outcome?.err ? 'failed' : call.status === 'open' ? 'open' : 'done', record: call.record });

class Workflow extends LitElement {
  static properties = { flow: {} };

  createRenderRoot() { return this; }

  /** What was done for a step: the attempts of agents, and the calls of tools. */
  parts(step) {
    const { activations, events } = this.flow;
    const own = activations.filter(({ activation }) => activation === activations[0].activation);
    const calls = own.flatMap((activation) => activation.calls);
    const asked = (topic) => events.filter((event) => event.topic === topic && event.emitted_by === own[0].activation);
    return step.targets.flatMap((target) => {
      if (!target.includes('/')) {
        return asked(target).map((event) => activations.findLast((activation) => activation.event === event.id) ?? { status: 'open', record: event.record });
      }
      if (target.startsWith('proof/')) {
        const proven = this.flow.workflow.steps.find(({ name }) => target === `proof/${name}`);
        const tasks = (proven?.targets ?? []).flatMap(asked).map((event) => event.task);
        return calls.filter((call) => call.function.endsWith('#replay') && call.args?.[0].some((task) => tasks.includes(task))).map(callPart);
      }
      const called = calls.filter((call) => call.function.endsWith('#call') && call.args?.[0] === target);
      const asks = own.filter(({ question }) => question?.about === target);
      return [
        ...called.map(callPart),
        ...asks.map(({ record }) => ({ status: 'waiting', record })),
      ];
    });
  }

  step(step) {
    const parts = this.parts(step);
    const has = (...states) => parts.some(({ status }) => states.includes(status));
    const isOver = this.flow.status !== 'open';
    const state = !parts.length ? (isOver ? 'not done' : 'to do')
      : has('waiting') ? 'waiting' : has('open') ? 'running'
        : parts.every(({ status }) => status === 'done') ? 'done' : 'failed';
    const first = parts[0]?.record;
    const by = step.targets.join(', ');
    return html`<li><button class="step ${state.replace(' ', '-')}" ?disabled=${first === undefined} @click=${() => go('flows', short(this.flow.flow), { at: first }, true)}>
      <b>${inert(step.name)}</b> <em>${state}${parts.length > 1 ? `, ${many(parts.length, 'part')}` : ''}</em>
      ${by === step.name ? '' : html`<span>by ${inert(by)}</span>`}
      ${step.rules.map((rule) => html`<span>${inert(rule)}</span>`)}</button></li>`;
  }

  render() {
    if (!this.flow?.workflow) return nothing;
    const rows = Object.values(Object.groupBy(this.flow.workflow.steps, (step) => step.row));
    return html`<ol class="steps">${rows.map((row) => html`<li><ul>${row.map((step) => this.step(step))}</ul></li>`)}</ol>`;
  }
}

customElements.define('manes-workflow', Workflow);
