// The list of threads.
import { html } from './vendor/lit.js';
import { get } from './api.js';
import { days, go, here, threadQuery } from './address.js';
import { Page } from './page.js';
import { dayFields } from './period.js';
import { inert } from './value.js';
import { clock, count, headline } from './words.js';

/** @typedef {{thread: string, user: string | null, flows: number, topic: string, time: string, data: string | null}} Thread */

/** @param {Thread} thread */
function row({ thread, user, flows, topic, time, data }) {
  return html`<tr><td><a class="link" href="/threads?${threadQuery(thread, user)}">${inert(thread)}</a></td>
    <td data-label="User">${user === null ? html`<span class="dim">none</span>` : inert(user)}</td>
    <td data-label="Last message"><code class="dim">${topic}</code> ${inert(headline(data))}</td>
    <td data-label="Flows" class="r">${count(flows)}</td><td data-label="Time" class="r">${clock(time)}</td></tr>`;
}

/** @extends {Page<Thread[]>} */
class Threads extends Page {
  read() {
    const user = here().query.get('user');
    return get(`threads?${new URLSearchParams({ ...days(), ...(user && { user }) })}`);
  }

  render() {
    /** @param {Event & {target: HTMLInputElement}} event */
    const change = (event) => go('threads', '', { user: event.target.value.trim() || null }, true);
    return html`<main class="page"><h1>Threads</h1>
      <div class="filters"><div class="days"><label>User <input type="search" .value=${here().query.get('user') ?? ''} @change=${change}></label></div>${dayFields()}</div>
      ${this.problem()}
      ${this.data?.length ? html`<div class="wide" role="region" aria-label="Threads" tabindex="0"><table>
        <thead><tr><th>Thread</th><th>User</th><th>Last message</th><th class="r">Flows</th><th class="r">Time</th></tr></thead>
        <tbody>${this.data.map(row)}</tbody></table></div>` : ''}
      ${this.data?.length === 0 ? html`<p class="lead">No thread was found. An event names its thread, as in <code>manes run TOPIC --thread NAME</code>.</p>` : ''}</main>`;
  }
}
customElements.define('manes-threads', Threads);
