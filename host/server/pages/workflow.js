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

  /** The attempts of the workflow itself. */
  get own() {
    const { activations } = this.flow;
    return activations.filter(({ activation }) => activation === activations[0].activation);
  }

  /** What was done for a step: the attempts of agents, and the calls of tools. */
  parts(step) {
    const { own, flow: { activations, events } } = this;
    const calls = own.flatMap((activation) => activation.calls);
    const asked = (topic) => events.filter((event) => event.topic === topic && event.emitted_by === own[0].activation);
    const dismissed = calls.filter((call) => call.function.endsWith('#cancel')).flatMap((call) => call.args?.[0] ?? []);
    const taskPart = (event) => {
      const { status = 'open', next_step: next, record = event.record } = activations.findLast((activation) => activation.event === event.id) ?? {};
      // The workflow cancels the tasks that it does not need any more.
      if (status !== 'done' && dismissed.includes(event.task)) return { status: 'dismissed', record };
      return { status: next === 'retry' ? 'open' : status, record };
    };
    return step.targets.flatMap((target) => {
      if (!target.includes('/')) {
        return asked(target).map(taskPart);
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

  /** Whether the workflow has given a step up. This can happen although all its parts are done, as in a lost vote. */
  hasFailed(step) {
    const { steps } = this.flow.workflow;
    const other = steps.find(({ name }) => name === step.else);
    // Parts are found by their targets, so they prove nothing about a step that shares a target.
    const shares = (one) => one !== other && one.targets.some((target) => other.targets.includes(target));
    if (other && !steps.some(shares) && this.parts(other).length) return true;
    const last = this.own.at(-1);
    return last.status === 'rejected' && last.message.startsWith(`${step.name}: `);
  }

  state(step, parts) {
    const count = (wanted) => parts.filter(({ status }) => status === wanted).length;
    if (this.own.length && this.hasFailed(step)) return 'failed';
    if (!parts.length) return this.flow.status === 'open' ? 'to do' : 'not done';
    if (count('waiting')) return 'waiting';
    if (count('open')) return 'running';
    if (count('cancelled')) return 'cancelled';
    if (count('done') >= (step.enough ?? parts.length)) return 'done';
    return count('dismissed') ? 'cancelled' : 'failed';
  }

  step(step) {
    const parts = this.parts(step);
    const state = this.state(step, parts);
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
