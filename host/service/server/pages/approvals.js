// The inbox of questions, and the page of one question, which the link in a notification opens.
import { html } from './vendor/lit.js';
import { getText, post, readsAll, store } from './api.js';
import { here } from './address.js';
import { Cards, writesOf } from './cards.js';
import { changeFields, changeOf, changeable } from './change.js';
import { approvalInWords, valuesInWords } from './decisions.js';
import { askedInput, inputFields, inputValues } from './input.js';
import { inert, json, literalJson, singleValues } from './value.js';
import { linked } from './partitions.js';
import { clock, headline, many, short } from './words.js';

/**
 * @typedef {{needs: number, keys: Record<string, string>}} Group
 * @typedef {{about: string, arguments: unknown, changeable: boolean, origins: Record<string, string | null>, people: Record<string, Group>,
 *   until: string, answers: import('./decisions.js').Answer[], leaf: string, input: import('./input.js').Input | null}} Question
 * @typedef {import('./cards.js').Letter} Letter
 * @typedef {import('./cards.js').Card} Card
 * @typedef {import('./cards.js').Message} Message
 */

const NAME = 'manes-name';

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
    ${answers.map((answer) => approvedBy(answer, args))}`;
}

/** @param {import('./decisions.js').Answer} answer @param {unknown} args */
const approvedBy = ({ by, arguments: changed }, args) => html`<p class="dim">Approved by ${inert(by)}${changed ? inert(` with ${valuesInWords(args, changed)}`) : ''}</p>`;

/** @param {Message} message */
const said = ({ role, text, later }) => html`<blockquote class=${role === 'user' ? '' : 'dim'}>${later
  ? html`<b class="bad">Sent later, and not yet read by the agent:</b> ` : ''}${role === 'user' ? '' : 'Agent: '}${inert(text)}</blockquote>`;

/** What has happened since a card arrived, the newest first. @param {Card} card */
function since({ letter, now }) {
  const later = (/** @type {Letter} */ { conversation = [] }) => conversation.filter((message) => message.later);
  const known = new Set(later(letter).map(({ text }) => text));
  const messages = later(now).filter(({ text }) => !known.has(text)).reverse();
  const answers = now.question?.answers.slice(letter.question?.answers.length) ?? [];
  return [
    messages.map(({ text }) => html`<p><b class="bad">Sent later, and not yet read by the agent:</b> ${inert(text)}</p>`),
    answers.map((answer) => approvedBy(answer, letter.question?.arguments)),
  ];
}

/** @param {Letter} letter */
function content(letter) {
  const { agent, conversation, flow, message, question, request, source, time, user } = letter;
  const head = html`<p class="dim">${user === null ? 'Asked' : html`<b>${inert(user)}</b> asked`} through ${source}, ${clock(time)}
      ${readsAll() ? html` <a class="link" href="/flows/${linked(flow)}">Flow</a>` : ''}</p>
    ${conversation?.map(said)}
    ${request && !conversation?.length ? html`<blockquote>${inert(request.startsWith('{') ? request : headline(request))}</blockquote>` : ''}`;
  if (!question) return html`${head}<h2>${agent} needs a decision</h2><p>${inert(message)}</p>${writesOf(letter)}`;
  const about = html`<code>${inert(question.about)}</code>`;
  const title = question.input ? html`<h2>${about} asks</h2>${askedInput(question.input)}` : html`<h2>${agent} wants to call ${about}</h2>`;
  return html`${head}${title}${askedCall(question, user)}<p class="dim">Needs an ${question.input ? 'answer' : 'approval'} ${askedPeople(question)}.</p>`;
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

class Approvals extends Cards {
  async read() {
    return literalJson(await getText('decisions'));
  }

  /** @param {Card} card */
  left(card) {
    this.close(card, 'This question was already answered, or it has ended.', false);
    if (readsAll() && card.letter.question) this.explain(card).catch(() => { /* The first text stays. */ });
  }

  /** Says who has answered a question. @param {Card} card */
  async explain({ letter: { flow, id }, outcome }) {
    /** @type {{activations: import('./decisions.js').Attempt[]}} */
    const { activations } = literalJson(await getText(`flows/${flow}?calls=false`));
    const decided = activations.flatMap(({ approvals = [] }) => approvals).find(({ question }) => question === id);
    if (!decided || !outcome) return;
    outcome.text = `${decided.answer.by ? 'This question was already answered. ' : ''}${approvalInWords(decided)}`;
    this.requestUpdate();
  }

  render() {
    const { id } = here();
    let none = id ? 'This question is no longer open, or your token is not for its group.' : 'No question is open.';
    if (store.missing.size) none = `The partitions that answer ${id ? 'do not have this' : 'have no open'} question.`;
    return html`<main class="page"><div class="narrow cards"><h1>${id ? 'Approval' : 'Approvals'}</h1>${this.problem()}
      ${this.bar(id ? html`<a class="link" href="/approvals">All open questions</a>` : '')}
      ${this.list(content, (card) => this.controls(card))}
      ${this.data && !this.cards.size ? html`<p class="lead">${none}</p>` : ''}</div></main>`;
  }

  /** @param {Card} card */
  controls(card) {
    const { id, question } = card.letter;
    if (question && !obstacle(question)) return this.form(card, question);
    return html`<p>${question ? obstacle(question) : html`<code>manes answer ${short(id)}</code>`}</p>${this.news(card, since(card))}`;
  }

  /** @param {Card} card @param {Question} question */
  form(card, question) {
    const { mode } = card;
    const fields = changeable(question);
    /** @param {string} text @param {'change' | 'refuse'} [next] */
    const opener = (text, next) => html`<button type="button" class="act" ?disabled=${card.isSending} @click=${() => {
      Object.assign(card, { mode: next, error: undefined });
      this.requestUpdate();
    }}>${text}</button>`;
    /** @type {Record<string, string>} */
    const labels = question.input ? { refuse: 'Decline to answer', approve: 'Continue' } : { refuse: 'Refuse the call', approve: 'Approve', change: 'Approve with these values' };
    return html`<form @submit=${(/** @type {SubmitEvent & {target: HTMLFormElement}} */ event) => this.answer(event, card, question)}>
      ${question.input && !mode ? inputFields(question.input) : ''}
      ${mode === 'change' ? changeFields(fields) : ''}
      ${mode === 'refuse' ? html`<label>Reason, which the agent gets <input name="reason"></label>` : ''}
      <label>Your name, for the ledger${store.token ? ', if you share your token' : ''} <input name="by" autocomplete="name" .value=${localStorage.getItem(NAME) ?? ''} ?required=${!store.token}></label>
      ${this.news(card, since(card))}
      <div class="acts"><button class="act main ${mode ?? ''}" ?disabled=${this.isLocked(card)}>${labels[mode ?? 'approve']}</button>
        ${mode ? opener('Back') : [fields.length ? opener('Change', 'change') : '', opener('Refuse', 'refuse')]}</div></form>`;
  }

  /** @param {SubmitEvent & {target: HTMLFormElement}} event @param {Card} card @param {Question} question */
  async answer(event, card, question) {
    event.preventDefault();
    const [form, { mode }] = [event.target, card];
    const fields = new FormData(form);
    const by = fields.get('by')?.toString().trim() || undefined;
    await this.act(card, async () => {
      if (!by && !store.token) throw new Error('Enter your name.');
      const values = question.input?.schema && !mode ? inputValues(question.input, fields) : undefined;
      const args = mode === 'change' ? changeOf(question.arguments, changeable(question), form) : values;
      const decision = mode === 'refuse' ? 'refuse' : 'approve';
      const reason = mode === 'refuse' ? String(fields.get('reason')).trim() : '';
      await post(`decisions/${card.letter.activation}`, { decision, question: question.leaf, arguments: args, reason, by });
      if (by) localStorage.setItem(NAME, by);
      const words = valuesInWords(question.input ? {} : question.arguments, args && literalJson(args));
      return `You have ${question.input && !mode ? 'answered' : `${decision}d`} ${question.about}${words && ` with ${words}`}.`;
    });
    await this.load();
  }
}
customElements.define('manes-approvals', Approvals);
