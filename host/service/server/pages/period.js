// The date filter.
import { html } from './vendor/lit.js';
import { go, here } from './address.js';

/** Two fields for the first and the last day. They change the address. */
export function dayFields() {
  const { view, id, query } = here();
  /** @param {string} name @param {string} label */
  const field = (name, label) => {
    /** @param {Event & {target: HTMLInputElement}} event */
    const change = (event) => go(view, id, { [name]: event.target.value || null, last: null }, true);
    return html`<label>${label} <input type="date" name=${name} .value=${query.get(name) ?? ''} @change=${change}></label>`;
  };
  return html`<div class="days">${field('from', 'From')}${field('to', 'to')}</div>`;
}
