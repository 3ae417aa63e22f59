// The events that wait for people, and the dead letters with their buttons to retry them.
import { html } from './vendor/lit.js';
import { post, store } from './api.js';
import { Base } from './page.js';
import { inert } from './value.js';
import { linked } from './partitions.js';
import { many, short } from './words.js';

/**
 * @typedef {object} Letter
 * @property {string} id
 * @property {string} agent
 * @property {string} flow
 * @property {string} status
 * @property {string} message
 * @property {{ target: string, certain: boolean }[]} writes
 */

/** @type {(title: string, about: unknown, letters: Letter[], action: (letter: Letter) => unknown) => unknown} */
function table(title, about, letters, action) {
  if (!letters.length) return '';
  const row = (/** @type {Letter} */ letter) => html`<tr><td><b>${letter.agent}</b></td>
    <td data-label="Reason">${letter.status}: ${inert(letter.message)}</td>
    <td data-label="Writes">${letter.writes.map(({ target, certain }) => html`<div><code>${inert(target)}</code>${certain ? '' : ' (unknown)'}</div>`)}</td>
    <td data-label="Flow"><a class="link" href="/flows/${linked(letter.flow)}">${short(letter.flow)}</a></td>
    <td data-label="Next step">${action(letter)}</td></tr>`;
  return html`<h2>${title}</h2><p class="lead">${many(letters.length, 'event')}. ${about}</p>
    <div class="wide" role="region" aria-label=${title} tabindex="0"><table>
      <thead><tr><th>Agent</th><th>Reason</th><th>Writes</th><th>Flow</th><th>Next step</th></tr></thead>
      <tbody>${letters.map(row)}</tbody></table></div>`;
}

class Letters extends Base {
  static properties = { decisions: { type: Array }, dead: { type: Array }, refusals: { state: true }, isBusy: { state: true } };

  constructor() {
    super();
    /** @type {Letter[]} */
    this.decisions = [];
    /** @type {Letter[]} */
    this.dead = [];
    /** @type {Record<string, string>} Why the host has not retried a letter. */
    this.refusals = {};
    this.isBusy = false;
  }

  createRenderRoot() { return this; }

  /** @param {Letter[]} letters */
  async retry(letters) {
    this.isBusy = true;
    for (const { id } of letters) {
      await post(`dead-letters/${id}/retry`, {}).then(
        () => (this.dead = this.dead.filter((letter) => letter.id !== id)),
        (/** @type {Error} */ error) => (this.refusals = { ...this.refusals, [id]: error.message }),
      );
    }
    this.isBusy = false;
  }

  /** @type {(label: string, letters: Letter[]) => unknown} */
  button(label, letters) {
    const token = /** @type {{ scopes: { operate: boolean } } | null} */ (store.token);
    return token && !token.scopes.operate ? '' : html`<button ?disabled=${this.isBusy} @click=${() => this.retry(letters)}>${label}</button>`;
  }

  render() {
    return [
      table('Questions', 'They wait until a person approves a call, or decides about a write with an unknown outcome.', this.decisions,
        ({ id }) => html`<code>manes answer ${short(id)}</code>`),
      table('Dead letters', html`These events failed. A retry continues them from their records, and repeats no write. ${this.button('Retry all', this.dead)}`, this.dead,
        (letter) => html`<code>manes retry ${short(letter.id)}</code> ${this.button('Retry', [letter])}
          <div class="bad" role="status">${inert(this.refusals[letter.id] ?? '')}</div>`),
    ];
  }
}
customElements.define('manes-letters', Letters);
