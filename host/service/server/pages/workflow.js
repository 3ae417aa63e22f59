// A run of a workflow, on the drawing of its steps.
import { LitElement, html, nothing } from './vendor/lit.js';
import { go } from './address.js';
import { noteInWords, notesOf } from './decisions.js';
import { inert } from './value.js';
import { linked } from './partitions.js';
import { many } from './words.js';

/** The state of a call as a part of a step. */
const callPart = (call) => ({ status: call.denied || call.outcome?.err ? 'failed' : call.status === 'open' ? 'open' : 'done', record: call.record, begun: call.record });

class Workflow extends LitElement {
  static properties = { flow: {} };

  createRenderRoot() { return this; }

  /** The attempts of the workflow itself. After a requeue, those of its last run. */
  get own() {
    const { activations } = this.flow;
    const last = activations.findLast(({ agent, event }) => agent === activations[0].agent && event === activations[0].event);
    return activations.filter(({ activation }) => activation === last.activation);
  }

  /** The calls of the workflow itself to a function. */
  calls(name) {
    return this.own.flatMap(({ calls }) => calls).filter((call) => call.function.endsWith(`#${name}`));
  }

  /** What was done for a step: the attempts of agents, and the calls of tools. `begun` orders the parts of all steps. */
  parts(step) {
    const { own, flow: { activations, events } } = this;
    const asked = (topic) => events.filter((event) => event.topic === topic && event.emitted_by === own[0].activation);
    const cancels = this.calls('cancel');
    const taskPart = (event) => {
      const { status = 'open', next_step: next, record = event.record } = activations.findLast((activation) => activation.event === event.id) ?? {};
      // The workflow cancels the tasks that it does not need any more.
      const dismissed = status !== 'done' && cancels.find((call) => call.args?.[0].includes(event.task))?.record;
      return { status: dismissed ? 'dismissed' : next === 'retry' ? 'open' : status, record, begun: event.record, dismissed };
    };
    return step.targets.flatMap((target) => {
      if (!target.includes('/')) {
        return asked(target).map(taskPart);
      }
      if (target.startsWith('proof/')) {
        const proven = this.flow.workflow.steps.find(({ name }) => target === `proof/${name}`);
        const tasks = (proven?.targets ?? []).flatMap(asked).map((event) => event.task);
        return this.calls('replay').filter((call) => call.args?.[0].some((task) => tasks.includes(task))).map(callPart);
      }
      // A workflow with branches gives its questions to itself as tasks.
      const questions = asked(`question.of.${own[0].agent}`).map(({ id }) => id);
      const callers = [...own, ...activations.filter(({ event }) => questions.includes(event))];
      const called = callers.flatMap(({ calls }) => calls).filter((call) => call.function.endsWith('#call') && call.args?.[0] === target);
      const asks = callers.filter(({ question }) => question?.about === target);
      return [
        ...called.map(callPart),
        ...asks.map(({ record }) => ({ status: 'waiting', record, begun: Number.MAX_SAFE_INTEGER })),
      ];
    });
  }

  /** The step with whose failure the workflow has ended, if it has. */
  get failedStep() {
    const last = this.own.at(-1);
    return last?.status === 'rejected' && this.flow.workflow.steps.find(({ name }) => last.message.startsWith(`${name}: `));
  }

  /** Whether the workflow has continued with the `else` of a step. */
  isReplaced(step, parts) {
    if (!step.else || !parts.length) return false;
    const end = parts.reduce((latest, { begun }) => Math.max(latest, begun), 0);
    const next = (other) => this.parts(other).reduce((first, { begun }) => (begun > end ? Math.min(first, begun) : first), Infinity);
    const { steps } = this.flow.workflow;
    const replacement = steps.find(({ name }) => name === step.else);
    return steps.every((other) => other === replacement || next(replacement) < next(other));
  }

  /** Whether the workflow has cancelled a part because a step beside it has failed. It waits for nothing after that. */
  isAborted({ dismissed }) {
    const failed = dismissed && this.failedStep ? this.parts(this.failedStep) : [];
    return failed.length && failed.every(({ begun }) => begun < dismissed) && this.calls('wait').every(({ record }) => record < dismissed);
  }

  state(step, parts, notes) {
    const has = (outcome) => notes.some((note) => note.outcome === outcome);
    const count = (wanted) => parts.filter(({ status }) => status === wanted).length;
    // A step can fail although all its parts are done, as in a lost vote.
    if (step === this.failedStep || this.isReplaced(step, parts)) return 'failed';
    if (has('not-undone')) return 'not undone';
    // The parts of a step cannot be told from those of another step with the same target.
    const isShared = this.flow.workflow.steps.some((other) => other !== step && other.targets.some((target) => step.targets.includes(target)));
    if (has('skipped') && (!parts.length || isShared) && !has('undone')) return 'skipped';
    if (has('left-out') && (!parts.length || isShared) && !has('undone')) return 'left out';
    if (!parts.length) return this.flow.status === 'open' ? 'to do' : 'not done';
    if (count('waiting')) return 'waiting';
    if (count('open')) return 'running';
    if (has('undone')) return has('kept') || this.own.at(-1).status === 'done' ? 'partly undone' : 'undone';
    const dismissed = parts.findLast((part) => part.dismissed);
    if (count('cancelled') || (dismissed && this.isAborted(dismissed))) return 'cancelled';
    return count('done') >= (step.enough ?? parts.length) ? 'done' : 'failed';
  }

  step(step) {
    const parts = this.parts(step);
    const notes = notesOf(this.own).filter((note) => note.step === step.name);
    const state = this.state(step, parts, notes);
    const outcomes = [...Map.groupBy(notes, noteInWords)].map(([text, equal]) => `${equal.length > 1 ? `${equal.length} times ` : ''}${text}`);
    const first = parts[0]?.record;
    const by = step.targets.join(', ');
    return html`<li><button class="step ${state.replace(' ', '-')}" ?disabled=${first === undefined} @click=${() => go('flows', linked(this.flow.flow), { at: first }, true)}>
      <b>${inert(step.name)}</b> <em>${state}${parts.length > 1 ? `, ${many(parts.length, 'part')}` : ''}</em>
      ${by === step.name ? '' : html`<span>by ${inert(by)}</span>`}
      ${step.rules.map((rule) => html`<span>${inert(rule)}</span>`)}
      ${outcomes.map((text) => html`<strong>${inert(text)}</strong>`)}</button></li>`;
  }

  render() {
    if (!this.flow?.workflow) return nothing;
    const rows = Object.values(Object.groupBy(this.flow.workflow.steps, (step) => step.row));
    return html`<ol class="steps">${rows.map((row) => html`<li><ul>${row.map((step) => this.step(step))}</ul></li>`)}</ol>`;
  }
}

customElements.define('manes-workflow', Workflow);
