// The dead letters, each with the actions that work for it.
import { html } from './vendor/lit.js';
import { get, send, store } from './api.js';
import { here } from './address.js';
import { Cards, writesOf } from './cards.js';
import { inert } from './value.js';
import { linked } from './partitions.js';
import { clock, headline, short } from './words.js';

/**
 * @typedef {import('./cards.js').Letter} Letter
 * @typedef {import('./cards.js').Card} Card
 * @typedef {{route: string, label: string, outcome: string}} Action
 */

/** @type {Action} */
const RETRY = { route: 'retry', label: 'Retry', outcome: 'You have retried this event.' };
/** @type {Action} */
const REQUEUE = { route: 'requeue', label: 'Run again', outcome: 'You have run this event again from its start.' };
/** @type {Action} */
const DISMISS = { route: 'dismiss', label: 'Dismiss', outcome: 'You have dismissed this event.' };

const mayAct = () => /** @type {{scopes: {operate: boolean}} | null} */ (store.token)?.scopes.operate ?? true;

/** @param {Letter} letter */
function content(letter) {
  const { agent, flow, id, message, not_retried: why, request, status, time, user } = letter;
  return html`<p class="dim">${user === null ? '' : html`<b>${inert(user)}</b>, `}${clock(time)}, <code>${short(id)}</code>
      <a class="link" href="/flows/${linked(flow)}">Flow</a></p>
    ${request ? html`<blockquote>${inert(headline(request))}</blockquote>` : ''}
    <h2>${agent || 'A message'} ended as ${status}</h2><p>${inert(message)}</p>
    ${writesOf(letter) || html`<p class="dim">No write is recorded.</p>`}
    ${why ? html`<p class="dim">It cannot be retried: ${inert(why)}.</p>` : ''}`;
}

class Letters extends Cards {
  isRetrying = false;

  async read() {
    /** @type {[Letter[], {agents: {name: string, subscribe: string[]}[]}]} */
    const [letters, { agents }] = await Promise.all([get('dead-letters'), get('deployments')]);
    const deployed = new Set(agents.filter(({ subscribe }) => subscribe.length).map(({ name }) => name));
    const gone = { not_retried: 'its agent is no longer in the manifest', may_requeue: false };
    return letters.map((letter) => (!letter.agent || deployed.has(letter.agent) ? letter : { ...letter, ...gone }));
  }

  /** @param {Card} card */
  left(card) { this.close(card, 'This is no longer a dead letter.', false); }

  /** @param {Card} card @param {Action} action */
  perform(card, { route, outcome }) {
    return this.act(card, () => send(`dead-letters/${card.letter.id}/${route}`, {}).then(() => outcome));
  }

  /** The open cards that a retry can continue. */
  get retriable() { return [...this.cards.values()].filter(({ now, outcome }) => !outcome && !now.not_retried); }

  async retryAll() {
    this.isRetrying = true;
    for (const card of this.retriable) await this.perform(card, RETRY);
    this.isRetrying = false;
    await this.load();
  }

  /** Each action has its own place, whether or not the other one is possible. @param {Card} card */
  controls(card) {
    const { letter, now } = card;
    if (!mayAct()) return html`<p class="dim">Your token needs <code>--operate</code> to retry or dismiss this event.</p>`;
    /** @param {Action} action @param {boolean} isPossible */
    const button = (action, isPossible) => html`<button class="act ${action.route}" ?disabled=${!isPossible || this.isLocked(card)}
      @click=${() => this.perform(card, action).then(() => this.load())}>${action.label}</button>`;
    const hasChanged = now.not_retried && now.not_retried !== letter.not_retried;
    return html`${this.news(card, hasChanged ? html`<p>It cannot be retried: ${inert(now.not_retried)}.</p>` : '')}
      <div class="remedies">${now.not_retried && letter.not_retried ? '' : button(RETRY, !now.not_retried)}
        ${now.may_requeue || letter.may_requeue ? button(REQUEUE, now.may_requeue) : ''}${button(DISMISS, true)}</div>`;
  }

  render() {
    const { id } = here();
    const all = mayAct() && this.retriable.length
      ? html`<button class="run" ?disabled=${this.isRetrying || !store.connected} @click=${this.retryAll}>Retry all</button>` : '';
    let none = id ? 'This event is no longer a dead letter.' : 'There is no dead letter.';
    if (store.missing.size) none = `The partitions that answer ${id ? 'do not have this' : 'have no'} dead letter.`;
    return html`<main class="page"><div class="narrow cards"><h1>${id ? 'Dead letter' : 'Dead letters'}</h1>${this.problem()}
      <p class="lead">These events failed. A retry continues one from its records, and repeats no write.</p>
      ${this.bar(id ? html`<a class="link" href="/letters">All dead letters</a>` : all)}
      ${this.list(content, (card) => this.controls(card))}
      ${this.data && !this.cards.size ? html`<p class="lead">${none}</p>` : ''}</div></main>`;
  }
}
customElements.define('manes-letters', Letters);
