// A thread as a transcript. The ledger has everything that it shows, except for the text that a model is still writing.
import { html, repeat } from './vendor/lit.js';
import { get, request, serverEvents, store } from './api.js';
import { go, here, threadQuery } from './address.js';
import { Page } from './page.js';
import { apply, isOpen, turnOf } from './turn.js';
import { inert } from './value.js';
import { many, money } from './words.js';

/**
 * @typedef {import('./turn.js').Turn} Turn
 * @typedef {{turns: Turn[], earlier: number | null, later: number | null}} Turns
 */

/** A reader who is this close to the end stays at the end. */
const END_PIXELS = 40;

/** @param {string} name @param {string} pattern It may contain the wildcard `*`. */
const fits = (name, pattern) => new RegExp(`^${pattern.replaceAll(/[$()+.?[\\\]^{|}]/g, '\\$&').replaceAll('*', '.*')}$`, 's').test(name);

/** @extends {Page<Turns>} */
export class Transcript extends Page {
  /** A browser has few connections, so only one turn streams. @type {{flow: string, lines: import('./turn.js').Lines, stop: AbortController} | undefined} */
  stream;
  isAtEnd = true;
  /** The topic on which the chat can continue the thread. */
  topic = '';

  get thread() { return here().query.get('thread') ?? ''; }

  get user() { return here().query.get('user'); }

  /** @returns {boolean} */
  get mayRate() {
    const scopes = /** @type {any} */ (store.token)?.scopes;
    return !scopes || scopes.operate || !scopes.read;
  }

  disconnectedCallback() {
    super.disconnectedCallback();
    this.stream?.stop.abort();
  }

  /** @param {Map<string, unknown>} changed */
  willUpdate(changed) {
    if (changed.has('address')) {
      Object.assign(this, { data: undefined, topic: '' });
      if (here().view === 'threads') this.findTopic().catch(() => { /* The page reports a host that does not answer. */ });
    }
    super.willUpdate(changed);
  }

  /** @returns {Promise<Turns>} */
  read() {
    const before = here().query.get('before');
    return get(`transcript?${threadQuery(this.thread, this.user, before ? { before } : {})}`);
  }

  /** Finds the topic of the thread's last message, if this browser may send the next one there. */
  async findTopic() {
    const token = /** @type {{name: string, scopes: {users: string[]}} | null} */ (store.token);
    const { thread, user } = this;
    // The host would put the name of the token before any other thread without a user.
    if (token && !user && !thread.startsWith(`${token.name}/`)) return;
    if (token?.scopes.users.length && !token.scopes.users.some((pattern) => user && fits(user, pattern))) return;
    /** @type {[{topic: string}[], {data: {id: string}[]}]} */
    const [[last], { data }] = await Promise.all([get(`flows?${threadQuery(thread, user, { last: 1 })}`), get('models')]);
    if (thread === this.thread && last && (!token || data.some(({ id }) => id === last.topic))) this.topic = last.topic;
    this.requestUpdate();
  }

  async load() {
    await super.load();
    if (!this.isConnected) return;
    const open = this.data?.turns.filter(isOpen) ?? [];
    // Some waits begin and end without a record.
    if (open.length || this.error) this.loadSoon();
    const flow = (open.find(({ waits }) => !waits.length) ?? open[0])?.flow;
    if (flow === this.stream?.flow) return;
    this.stream?.stop.abort();
    this.stream = undefined;
    if (flow) void this.follow(flow);
  }

  /** @param {string} flow */
  async follow(flow) {
    const stream = { flow, lines: new Map(), stop: new AbortController() };
    this.stream = stream;
    try {
      for await (const { id, data } of serverEvents((await request(`runs/${flow}`, { signal: stream.stop.signal })).body)) {
        if (!id || !data) continue;
        const event = JSON.parse(data);
        apply(stream.lines, event);
        this.requestUpdate();
        if (event.type === 'end') return await this.load();
      }
    } catch { /* The next read of the thread begins a new stream. */ }
    if (this.stream === stream) this.stream = undefined;
  }

  updated() {
    const list = this.querySelector('.turns');
    if (list && this.isAtEnd) list.scrollTop = list.scrollHeight;
  }

  /** @param {Event & {target: HTMLElement}} event */
  scrolled({ target }) {
    if (this.data) this.isAtEnd = target.scrollHeight - target.scrollTop - target.clientHeight < END_PIXELS;
  }

  /** @param {unknown} rest The items after the turns. */
  list(rest) {
    const { turns = [], earlier, later } = this.data ?? {};
    /** @param {string} text @param {number | null} before */
    const button = (text, before) => html`<button class="link" @click=${() => {
      this.isAtEnd = !before || before !== later;
      go(here().view, '', { before });
    }}>${text}</button>`;
    /** @param {Turn} turn */
    const shown = (turn) => turnOf(turn, turn.flow === this.stream?.flow ? this.stream.lines : undefined, this.mayRate);
    return html`<ol class="turns" aria-live="polite" aria-label="Conversation" tabindex="0" @scroll=${this.scrolled}>
      ${earlier ? html`<li class="pager">${button('Earlier turns', earlier)}</li>` : ''}
      ${repeat(turns, (/** @type {Turn} */ turn) => turn.flow, shown)}
      ${later ? html`<li class="pager">${button('Later turns', later)}${button('Newest turns', null)}</li>` : ''}${rest}</ol>`;
  }

  render() {
    const { turns = [], earlier, later } = this.data ?? {};
    const cost = turns.reduce((sum, turn) => sum + turn.cost, 0);
    const none = html`<li class="note">This thread has no turns. They may have been erased, or your token may not see them.</li>`;
    return html`<main class="page chat"><h1>Thread ${inert(this.thread)}</h1>${this.problem()}
      <div class="filters dim">${this.user ? html`<span>User <a class="link" href="/threads?${new URLSearchParams({ user: this.user })}">${inert(this.user)}</a></span>` : ''}
        ${this.data ? html`<span>${many(turns.length, 'turn')}${cost ? ` for ${money(cost)}` : ''}${earlier || later ? ' on this page' : ''}</span>` : ''}
        <a class="link" href="/flows?${threadQuery(this.thread, this.user)}">Show as flows</a>
        ${this.topic ? html`<a class="link" href="/chat?${threadQuery(this.thread, this.user, { topic: this.topic })}">Continue in the chat</a>` : ''}</div>
      ${this.list(this.data && !turns.length && !later ? none : '')}</main>`;
  }
}
customElements.define('manes-transcript', Transcript);
