// The assistant's message that `useChat` of the AI SDK builds from a stream, and sends back after an approval.

import { warnOnce } from '../activation.js';
import { approves } from './people.js';

/** @typedef {Record<string, any>} Part */

export class UiMessage {
  id = 'answer';
  role = 'assistant';
  /** @type {Part[]} */
  parts = [];
  /** @type {Map<string, Part>} The parts that later chunks continue. */
  #open = new Map();
  /** @type {object[]} The messages that `useChat` makes of a stream before version 5, one for each step. */
  steps = [];
  /** @type {Part | undefined} */
  #step;

  /** @param {Part} chunk */
  add(chunk) {
    const { type, messageId, id, delta = '', providerMetadata } = chunk;
    const [kind, stage] = String(type).split('-');
    if (type === 'start') this.id = messageId ?? this.id;
    if (type === 'start-step') this.parts.push({ type: 'step-start' });
    if (kind === 'tool') this.#addToCall(chunk);
    if (!['text', 'reasoning'].includes(kind) || stage === 'file') return;
    if (stage === 'start') this.#open.delete(kind + id);
    const part = this.#part(kind + id, { type: kind, text: '', state: 'done' });
    Object.assign(part, { text: part.text + delta }, providerMetadata && { providerMetadata });
  }

  /** @type {(key: string, fresh: Part) => Part} */
  #part(key, fresh) {
    const part = this.#open.get(key) ?? fresh;
    if (part === fresh) this.parts.push(part);
    this.#open.set(key, part);
    return part;
  }

  /** @param {Part} chunk */
  #addToCall({ type, toolCallId, toolName, dynamic, providerMetadata, approvalId, ...fields }) {
    const state = type.slice('tool-'.length).replace('input-error', 'output-error');
    if (type === 'tool-input-available' || type === 'tool-input-error') {
      // Some models use the same id in each step.
      this.#open.delete(toolCallId);
      const named = { type: dynamic ? 'dynamic-tool' : `tool-${toolName}`, toolName, toolCallId };
      this.#part(toolCallId, {
        ...named,
        state,
        callProviderMetadata: providerMetadata,
        ...fields,
      });
    } else if (state === 'approval-response') {
      const part = this.parts.find(({ approval }) => approval?.id === approvalId);
      if (part) respond(part, fields.approved);
    } else if (state === 'approval-request') {
      const { reason: requestReason, approvalDescriptor: descriptor, ...rest } = fields;
      const approval = { id: approvalId, requestReason, descriptor, ...rest };
      Object.assign(this.#open.get(toolCallId) ?? {}, { state: 'approval-requested', approval });
    } else if (state.startsWith('output')) {
      Object.assign(this.#open.get(toolCallId) ?? {}, { state, preliminary: undefined, ...fields });
    }
  }

  get text() {
    return this.parts.flatMap(({ type, text }) => (type === 'text' && text) || []).join('\n\n');
  }

  /** What the page would send back in the next turn, if that is more than the text. */
  get history() {
    if (this.steps.some((step) => 'toolInvocations' in step)) return this.steps;
    // With its metadata, a part would refer to what the provider has stored, which needs a further grant.
    const parts = this.parts
      .filter(isPlain)
      .map((part) => Object.entries(part).filter(([name]) => !name.endsWith('Metadata')))
      .map((fields) => Object.fromEntries(fields));
    const hasCalls = parts.some((part) => part.toolCallId);
    return hasCalls ? [{ role: this.role, content: this.text, parts }] : undefined;
  }

  /** @type {(code: string, value: any) => void} Adds a line of a stream before version 5. */
  addNumbered(code, value) {
    if (code === 'e') this.#step = undefined;
    if (code === '9') this.#open.set(value.toolCallId, value);
    if (code !== 'a' && (code !== '0' || typeof value !== 'string')) return;
    if (!this.#step) this.steps.push((this.#step = { role: this.role, content: '' }));
    if (code === '0') this.#step.content += value;
    else {
      const call = { state: 'result', ...this.#open.get(value.toolCallId), ...value };
      (this.#step.toolInvocations ??= []).push(call);
    }
  }

  /** Asks people about the calls that need an approval. Returns whether there were any. */
  decide() {
    const waiting = this.parts.filter(({ state }) => state === 'approval-requested');
    for (const part of waiting) respond(part, approves(part.toolName, part.input));
    return waiting.length > 0;
  }

  warnOfOpenCalls() {
    for (const { state, toolName, approval } of this.parts) {
      if (state === 'input-available')
        warnOnce(
          `the tool ${toolName} has not run, because the handler leaves it to the browser; give it an \`execute\``,
        );
      else if (state === 'approval-requested')
        warnOnce(
          `the tool ${toolName} has not run, because it needs an approval; Manes asks for one if the agent has ` +
            '`route` and `tools = ["people/GROUP"]`, and the request contains the list of messages',
        );
      else if (state === 'approval-responded' && approval.approved)
        warnOnce(
          `the tool ${toolName} has not run, because the handler has ignored the message with its approval`,
        );
    }
  }
}

/** @type {(part: Part) => boolean} True unless only the provider can read it, or it is a call without a result. */
const isPlain = ({ type, toolCallId, state, providerExecuted }) =>
  toolCallId ? state.startsWith('output') && !providerExecuted : type !== 'reasoning';

/** @type {(part: Part, approved: boolean) => unknown} */
const respond = (part, approved) =>
  Object.assign(part, { state: 'approval-responded', approval: { ...part.approval, approved } });
