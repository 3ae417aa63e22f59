// The inbox of questions, and the page of one question, which the link in a notification opens.
import { html, repeat } from './vendor/lit.js';
import { getText, post, readsAll, store } from './api.js';
import { here } from './address.js';
import { askedInput, inputFields, inputValues } from './input.js';
import { Page } from './page.js';
import { exactJson, inert, json, object, singleValues } from './value.js';
import { linked } from './partitions.js';
import { clock, headline, many, short } from './words.js';

/**
 * @typedef {{needs: number, keys: Record<string, string>}} Group
 * @typedef {{about: string, arguments: unknown, origins: Record<string, string | null>, people: Record<string, Group>, until: string,
 *   answers: {by: string}[], leaf: string, input: import('./input.js').Input | null}} Question
 * @typedef {{id: string, activation: string, agent: string, flow: string, user: string | null, source: string, request: string | null,
 *   time: string, message: string, question: Question | null, conversation?: Message[]}} Letter
 * @typedef {{role: string, text: string, later: boolean}} Message
 */

const NAME = 'manes-name';
/** The number of questions that the inbox shows, the oldest first. */
const SHOWN_MAX = 100;

/** Who has to answer, and until when. @param {Question} question */
export function askedPeople({ people, until }) {
  const groups = Object.entries(people).map(([name, { needs }]) => `${many(needs, 'person', 'people')} of the group ${name}`);
  return `${groups.length ? `by ${groups.join(' and ')} ` : ''}until ${new Date(until).toLocaleString()}`;
}

/** The exact arguments with their origins, and the answers so far. @param {Question} question @param {string | null} [user] */
export function askedCall({ answers, arguments: args, origins }, user) {
  /** @param {string} path @param {string} text */
  const origin = (path, text) => (user && text === json(user) ? 'the name of the user' : origins[path] && `in ${origins[path]}`);
  /** @param {string[]} entry */
  const row = ([path, text]) => html`<div><dt>${inert(path)}</dt><dd><code>${inert(text)}</code></dd>
    <dd class=${origin(path, text) ? 'dim' : 'bad'}>${inert(origin(path, text) || 'chosen by the agent')}</dd></div>`;
  return html`<dl class="arguments">${singleValues(args).filter(([path, text]) => path || text !== '{}').map(row)}</dl>
    ${answers.map((answer) => html`<p class="dim">Approved by ${inert(answer.by)}</p>`)}`;
}

/** @param {Message} message */
const said = ({ role, text, later }) => html`<blockquote class=${role === 'user' ? '' : 'dim'}>${later
  ? html`<b class="bad">Sent later, and not yet read by the agent:</b> ` : ''}${role === 'user' ? '' : 'Agent: '}${inert(text)}</blockquote>`;

/** The fields of the arguments, if a person can change them. @param {Question} question */
const fieldsOf = ({ arguments: args }) => (args && typeof args === 'object' && !Array.isArray(args) ? Object.entries(args) : []);

/** The arguments in a form, as JSON text. A field that was not touched keeps its exact value. @param {Question} question @param {HTMLFormElement} form */
function changedArguments(question, form) {
  const inputs = form.querySelectorAll('textarea');
  return object(fieldsOf(question).map(([name, value], place) => {
    const { value: text, dataset } = inputs[place];
    if (!dataset.touched) return [name, json(value)];
    if (typeof value === 'string') return [name, JSON.stringify(text)];
    try {
      JSON.parse(text);
    } catch {
      throw new Error(`${name} needs a value such as ${json(value)}.`);
    }
    return [name, text];
  }));
}

/** Why this browser cannot answer. Empty if it can. @param {Question} question */
function obstacle({ input, people, leaf }) {
  // Only the host knows whether this client has started the flow.
  if (input?.for_user) return '';
  const groups = Object.entries(people);
  if (groups.some(([, { keys }]) => Object.keys(keys).length)) return `This approval needs a personal signature. Run manes answer ${short(leaf)} on the machine that has your key.`;
  /** @type {string[]} */
  const own = /** @type {any} */ (store.token)?.scopes.approve ?? ['*'];
  return own.includes('*') || groups.some(([name]) => own.includes(name)) ? '' : 'Your token may not answer this question.';
}

/** @extends {Page<Letter[]>} */
class Approvals extends Page {
  /** The form that is open below each question. @type {Map<string, 'change' | 'refuse'>} */
  forms = new Map();
  /** The last error of each question. @type {Map<string, string>} */
  errors = new Map();
  /** What this page has decided, by question. @type {Map<string, string>} */
  decided = new Map();
  isSending = false;

  async read() {
    return exactJson(await getText('decisions'));
  }

  render() {
    const { id } = here();
    const letters = this.data?.filter((letter) => letter.id.startsWith(id) && !this.decided.has(letter.id));
    const decided = [...this.decided].filter(([question]) => question.startsWith(id));
    let none = id ? 'This question is no longer open, or your token is not for its group.' : 'No question is open.';
    if (store.missing.size) none = `The partitions that answer ${id ? 'do not have this' : 'have no open'} question.`;
    return html`<main class="page"><div class="narrow"><h1>${id ? 'Approval' : 'Approvals'}</h1>${this.problem()}
      <div role="status">${decided.map(([, text]) => html`<p class="decided">${text}</p>`)}</div>
      ${repeat(letters?.slice(0, SHOWN_MAX) ?? [], (/** @type {Letter} */ letter) => letter.id, (/** @type {Letter} */ letter) => this.letter(letter))}
      ${letters && letters.length > SHOWN_MAX ? html`<p class="lead">${many(letters.length - SHOWN_MAX, 'newer question')} will follow.</p>` : ''}
      ${letters?.length === 0 && !decided.length ? html`<p class="lead">${none}</p>` : ''}
      ${id ? html`<p class="lead"><a class="link" href="/approvals">All open questions</a></p>` : ''}</div></main>`;
  }

  /** @param {Letter} letter */
  letter(letter) {
    const { agent, conversation, flow, id, message, question, request, source, time, user } = letter;
    const head = html`<p class="dim">${user === null ? 'Asked' : html`<b>${inert(user)}</b> asked`} through ${source}, ${clock(time)}
        ${readsAll() ? html` <a class="link" href="/flows/${linked(flow)}">Flow</a>` : ''}</p>
      ${conversation?.map(said)}
      ${request && !conversation?.length ? html`<blockquote>${inert(request.startsWith('{') ? request : headline(request))}</blockquote>` : ''}`;
    if (!question) {
      return html`<section class="question">${head}<h2>${agent} needs a decision</h2><p>${inert(message)}</p><p><code>manes answer ${short(id)}</code></p></section>`;
    }
    const about = html`<code>${inert(question.about)}</code>`;
    const title = question.input ? html`<h2>${about} asks</h2>${askedInput(question.input)}` : html`<h2>${agent} wants to call ${about}</h2>`;
    return html`<section class="question">${head}${title}
      ${askedCall(question, user)}<p class="dim">Needs an ${question.input ? 'answer' : 'approval'} ${askedPeople(question)}.</p>
      ${obstacle(question) ? html`<p>${obstacle(question)}</p>` : this.form(letter, question)}</section>`;
  }

  /** @param {Letter} letter @param {Question} question */
  form(letter, question) {
    const mode = this.forms.get(letter.id);
    /** @param {string} text @param {'change' | 'refuse'} [next] */
    const opener = (text, next) => html`<button type="button" class="act" @click=${() => {
      if (next) this.forms.set(letter.id, next);
      else this.forms.delete(letter.id);
      this.requestUpdate();
    }}>${text}</button>`;
    /** @param {Event & {target: HTMLElement}} event */
    const touch = (event) => { event.target.dataset.touched = 'yes'; };
    /** @param {[string, unknown]} field */
    const input = ([name, value]) => html`<label>${inert(name)} <textarea rows="1" .value=${typeof value === 'string' ? value : json(value)} @input=${touch}></textarea></label>`;
    const labels = question.input ? { refuse: 'Decline to answer', approve: 'Continue' } : { refuse: 'Refuse the call', approve: 'Approve' };
    const label = { change: 'Approve with these values', ...labels }[mode ?? 'approve'];
    return html`<form @submit=${(/** @type {SubmitEvent & {target: HTMLFormElement}} */ event) => this.answer(event, letter, question)}>
      ${question.input && !mode ? inputFields(question.input) : ''}
      ${mode === 'change' ? fieldsOf(question).map(input) : ''}
      ${mode === 'refuse' ? html`<label>Reason, which the agent gets <input name="reason"></label>` : ''}
      <label>Your name, for the ledger${store.token ? ', if you share your token' : ''} <input name="by" autocomplete="name" .value=${localStorage.getItem(NAME) ?? ''} ?required=${!store.token}></label>
      ${this.errors.has(letter.id) ? html`<p class="bad" role="alert">${inert(this.errors.get(letter.id))}</p>` : ''}
      <div class="acts"><button class="act main ${mode ?? ''}" ?disabled=${this.isSending}>${label}</button>
        ${mode ? opener('Back') : [fieldsOf(question).length && !question.input ? opener('Change', 'change') : '', opener('Refuse', 'refuse')]}</div></form>`;
  }

  /** @param {SubmitEvent & {target: HTMLFormElement}} event @param {Letter} letter @param {Question} question */
  async answer(event, { activation, id }, question) {
    event.preventDefault();
    const [form, mode] = [event.target, this.forms.get(id)];
    const fields = new FormData(form);
    const by = fields.get('by')?.toString().trim() || undefined;
    this.isSending = true;
    this.requestUpdate();
    try {
      const values = question.input?.schema && !mode ? inputValues(question.input, fields) : undefined;
      const args = mode === 'change' ? changedArguments(question, form) : values;
      const decision = mode === 'refuse' ? 'refuse' : 'approve';
      await post(`decisions/${activation}`, { decision, question: question.leaf, arguments: args, reason: fields.get('reason') ?? '', by });
      if (by) localStorage.setItem(NAME, by);
      this.decided.set(id, `You have ${question.input && !mode ? 'answered' : `${decision}d`} ${inert(question.about)}${args ? ` with ${inert(args)}` : ''}.`);
    } catch (error) {
      this.errors.set(id, error instanceof Error ? error.message : String(error));
    }
    this.isSending = false;
    await this.load();
  }
}
customElements.define('manes-approvals', Approvals);
