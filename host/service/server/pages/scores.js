// The scores of a flow, and the buttons that give one.
import { html } from './vendor/lit.js';
import { send, store } from './api.js';
import { Base } from './page.js';
import { inert } from './value.js';

/** @typedef {{score: number, reason: string, by: string}} Score */

/** @param {number} score */
export const scoreMark = (score) => html`<em class=${score < 0.5 ? 'bad' : 'good'}>score ${Math.floor(score * 100 + 1e-9) / 100}</em>`;

/** @param {Score} score */
export const scoreLine = ({ score, reason, by }) => html`<p class="score">${scoreMark(score)} from ${inert(by)}${reason && html`: <q>${inert(reason)}</q>`}</p>`;

/** The name under which this browser scores. @returns {string} */
function ownName() {
  const token = /** @type {any} */ (store.token);
  return token?.scopes.chat ? '(customer)' : token?.name ?? 'dashboard';
}

class Rating extends Base {
  static properties = { flow: {}, scores: {} };

  /** The score that the host has just accepted. @type {number | undefined} */
  given;
  asksWhy = false;
  error = '';

  constructor() {
    super();
    this.flow = '';
    /** @type {Score[]} */
    this.scores = [];
  }

  createRenderRoot() { return this; }

  /** @param {number} score @param {string} [reason] */
  async rate(score, reason) {
    const kept = this.scores.find((known) => known.by === ownName() && known.score === score)?.reason;
    try {
      await send(`flows/${this.flow}/score`, { score, reason: reason ?? kept ?? '', by: ownName() });
      Object.assign(this, { given: score, asksWhy: score === 0 && reason === undefined, error: '' });
    } catch (error) {
      this.error = /** @type {Error} */ (error).message;
    }
    this.requestUpdate();
  }

  /** @param {SubmitEvent & {target: HTMLFormElement}} event */
  explain(event) {
    event.preventDefault();
    void this.rate(0, String(new FormData(event.target).get('reason')).trim());
  }

  render() {
    const own = this.given ?? this.scores.find(({ by }) => by === ownName())?.score;
    /** @param {number} score @param {string} text */
    const button = (score, text) => html`<button aria-pressed=${own === score} @click=${() => this.rate(score)}>${text}</button>`;
    return html`<span class="chips" role="group" aria-label="Rate this answer">${button(1, 'Good')}${button(0, 'Bad')}</span>
      ${this.asksWhy ? html`<form @submit=${this.explain}><input name="reason" aria-label="What was wrong?" placeholder="What was wrong?" autocomplete="off" required pattern=".*\\S.*">
        <button class="run">Add the reason</button></form>` : ''}
      ${this.error && html`<p class="bad" role="alert">The score was not saved: ${inert(this.error)}</p>`}`;
  }
}
customElements.define('manes-rating', Rating);
