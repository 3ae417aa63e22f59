// The frame of all pages, and the list of flows.
import { LitElement, html, nothing, repeat } from './vendor/lit.js';
import { FILTERS, HAS_OWN_TOKEN, LinkNeeded, SCORES, currentFilter as filter, follow, isExported, isUnfiltered, listedFlows, loadFlows, loadOlderFlows, readsAll, started, store, useToken } from './api.js';
import { linked, missingBanner } from './partitions.js';
import { clock, count, duration, headline, many, money } from './words.js';
import { go, here } from './address.js';
import { inert } from './value.js';
import { unsentTexts } from './chat.js';
import { dayFields } from './period.js';
import { scoreMark } from './scores.js';
import { signInForm } from './sign-in.js';
import './agents.js';
import './approvals.js';
import './comparisons.js';
import './flow.js';
import './letters.js';
import './overview.js';
import './threads.js';
import './transcript.js';

/** Time after the last key until the host searches. */
const SEARCH_MS = 200;

/** The views that this browser may use, by their addresses. */
function views() {
  if (isExported()) return { flows: 'Exported flow' };
  const scopes = store.token?.scopes;
  const hasFlows = readsAll() || scopes.topics.length > 0;
  return {
    ...(readsAll() && { overview: 'Overview' }),
    ...(hasFlows && { flows: 'Flows', threads: 'Threads' }),
    ...((!scopes || scopes.topics.length > 0) && { chat: 'Chat' }),
    approvals: 'Approvals',
    ...(readsAll() && { letters: 'Dead letters', comparisons: 'Comparisons', agents: 'Agents' }),
  };
}

class App extends LitElement {
  createRenderRoot() { return this; }

  constructor() {
    super();
    const theme = new URLSearchParams(location.search).get('theme') ?? localStorage.getItem('theme');
    if (theme) document.documentElement.dataset.theme = theme;
    addEventListener('popstate', () => this.moved());
    addEventListener('keydown', (event) => this.key(event));
    this.addEventListener('click', (event) => this.click(event));
    this.start();
  }

  async start() {
    try {
      const first = JSON.stringify(filter());
      await started;
      this.loaded = first;
      this.ready = true;
      this.changed();
      if (!isExported()) await follow(filter, () => this.changed());
    } catch (error) {
      this.error = error;
      this.requestUpdate();
    }
  }

  /** Loads the list for the filter in the address. */
  async load() {
    const wanted = filter();
    this.loaded = JSON.stringify(wanted);
    try {
      await loadFlows(wanted);
      this.listError = null;
    } catch (error) {
      // So the next change of the address loads the list.
      this.loaded = null;
      this.listError = error.message;
      this.requestUpdate();
      throw error;
    }
    this.changed();
  }

  /** Shows the new state. Without a flow in the address, it chooses the newest flow with a denied call or a failure. */
  changed() {
    const { id, view } = here();
    if (!(view in views())) {
      go(Object.keys(views())[0], '', {}, true);
      return;
    }
    const best = store.flows.find((flow) => flow.denied > 0 || flow.status === 'failed') ?? store.flows[0];
    if (view === 'flows' && !id && best) go(view, linked(best.flow), {}, true);
    this.requestUpdate();
  }

  moved() {
    if (this.ready && here().view === 'flows' && !here().id && store.flows.length) {
      this.changed();
      return;
    }
    this.requestUpdate();
    if (this.ready && JSON.stringify(filter()) !== this.loaded) {
      clearTimeout(this.search);
      const isTyping = document.activeElement?.id === 'find';
      this.search = setTimeout(() => this.load().catch(() => {}), isTyping ? SEARCH_MS : 0);
    }
  }

  /** Links inside of this page do not load it again. */
  click(event) {
    const link = event.target.closest('a[href^="/"]');
    if (!link || event.ctrlKey || event.metaKey || event.shiftKey || event.button !== 0) return;
    event.preventDefault();
    history.pushState(null, '', link.getAttribute('href'));
    dispatchEvent(new PopStateEvent('popstate'));
  }

  key(event) {
    const isText = event.target.matches?.('input:not([type=range]), textarea, select');
    if (isText || event.ctrlKey || event.metaKey || event.altKey) return;
    if (event.key === '/') {
      event.preventDefault();
      this.querySelector('#find')?.focus();
    }
    const by = { j: 1, k: -1 }[event.key];
    if (by && here().view === 'flows') {
      const chosen = here().id;
      const flows = listedFlows();
      const place = flows.findIndex((flow) => flow.flow.startsWith(chosen));
      const next = flows[place + by];
      if (next) go('flows', linked(next.flow), { at: null });
    }
  }

  switchTheme() {
    const root = document.documentElement;
    const isDark = root.dataset.theme ? root.dataset.theme === 'dark' : matchMedia('(prefers-color-scheme: dark)').matches;
    root.dataset.theme = isDark ? 'light' : 'dark';
    localStorage.setItem('theme', root.dataset.theme);
  }

  render() {
    if (this.error) return this.failure();
    if (!this.ready) return nothing;
    const { view, query } = here();
    const tab = ([name, text]) => html`<a href="/${name}" aria-current=${view === name ? 'page' : nothing}>${text}</a>`;
    const state = store.connected ? `${count(store.records)} records` : 'no connection';
    const lost = html`<p class="fault" role="alert"><b>The host does not answer.</b> This page continues when it is back.
      ${HAS_OWN_TOKEN ? '' : html`If it has started at another port, <code>manes dashboard</code> prints a new link.`}</p>`;
    return html`
      <header class="top">
        <a class="brand" href="/${Object.keys(views())[0]}">Manes</a>
        <nav aria-label="Views">${Object.entries(views()).map(tab)}</nav>
        <p class="head ${store.connected ? '' : 'lost'}" role="status" title="Ledger ${store.host.ledger}"><i class="pulse"></i><span>${state}</span></p>
        ${store.token ? html`<button class="link" title="Signed in as ${store.token.name}" @click=${() => useToken(null)}>Sign out</button>` : ''}
        <button class="quiet" @click=${this.switchTheme} aria-label="Switch between light and dark">◐</button>
      </header>
      ${this.view(view, query)}
      <div class="notices">${store.connected ? missingBanner() : lost}</div>`;
  }

  view(name, query) {
    // The pages read their data again whenever this number changes.
    const records = store.records + store.epoch;
    const address = location.pathname + location.search;
    switch (name) {
      case 'overview': return html`<manes-overview .records=${records} .address=${address}></manes-overview>`;
      case 'threads': return query.has('thread')
        ? html`<manes-transcript .records=${records} .address=${address}></manes-transcript>`
        : html`<manes-threads .records=${records} .address=${address}></manes-threads>`;
      case 'approvals': return html`<manes-approvals .records=${records} .address=${address} .online=${store.connected}></manes-approvals>`;
      case 'letters': return html`<manes-letters .records=${records} .address=${address} .online=${store.connected}></manes-letters>`;
      case 'comparisons': return here().id
        ? html`<manes-comparison .address=${location.pathname} .filters=${location.search}></manes-comparison>`
        : html`<manes-comparisons .address=${address}></manes-comparisons>`;
      case 'chat': return html`<manes-chat .records=${records} .address=${address} .online=${store.connected}></manes-chat>`;
      case 'agents': return html`<manes-agents .records=${records}></manes-agents>`;
      default: return this.flows(query);
    }
  }

  failure() {
    if (!(this.error instanceof LinkNeeded)) return html`<p class="alone">This page cannot be shown: ${this.error.message}</p>`;
    if (HAS_OWN_TOKEN) return signInForm(this.error.message);
    return html`<main class="alone"><h1>This page needs a new link</h1><p>${this.error.message}</p>
      <p>Run <code>manes dashboard</code> in the folder of your project, and open the link that it prints.</p>
      ${unsentTexts().map((text) => html`<p>This message of your chat is not sent yet: <q>${inert(text)}</q></p>`)}</main>`;
  }

  flows(query) {
    const chosen = here().id;
    if (!chosen && isUnfiltered(filter())) return this.empty();
    const flow = [...store.changes.keys()].find((known) => known.startsWith(chosen));
    const change = `${store.epoch} ${store.changes.get(flow) ?? 0}`;
    return html`<main class="two">
      <section class="rail" aria-label="Flows">
        ${isExported() ? '' : this.find(query)}
        <ol class="flows">${repeat(listedFlows(), (flow) => flow.flow, (flow) => this.flow(flow, chosen))}
          ${store.hasOlder ? html`<li class="none"><button class="link" @click=${this.older}>Show older</button></li>` : ''}
          ${store.flows.length ? '' : html`<li class="none">No flow matches. <a class="link" href="/flows">Show all</a></li>`}</ol>
        <p class="keys"><kbd>←</kbd> <kbd>→</kbd> step <kbd>⇧</kbd> by agent <kbd>j</kbd> <kbd>k</kbd> flows <kbd>/</kbd> find</p>
      </section>
      ${chosen ? html`<manes-flow .flow=${chosen} .at=${Number(query.get('at') ?? -1)} .hasLocal=${query.has('local')} .change=${change}></manes-flow>` : html`<div class="alone"><h1>No flow is chosen</h1></div>`}
    </main>`;
  }

  empty() {
    return html`<main class="alone"><h1>${store.missing.size ? 'The other partitions have no flow yet' : 'No flow yet'}</h1>
      <p>A flow begins with an event, for example: <code>manes run TOPIC '{"name": "Ada"}'</code></p>
      <p><a class="link" href="/agents">The agents</a> page lists the topics. New flows appear here at once.</p></main>`;
  }

  find(query) {
    const { show, only } = filter();
    const names = ['user', 'thread'].filter((name) => only[name]);
    const chip = (name) => html`<button aria-pressed=${show === name} @click=${() => go('flows', here().id, { show: name === 'all' ? null : name })}>${name}</button>`;
    const choose = ({ target }) => target.validity.valid && go('flows', here().id, { [target.name]: target.value || null }, true);
    const option = ([name, { text }]) => html`<option value=${name} .selected=${name === (only.score ?? '')}>${text}</option>`;
    return html`<div class="find">
      <input id="find" type="search" placeholder="Search messages, answers and results  /" aria-label="Find a flow by id, topic or text" .value=${query.get('q') ?? ''}
        @input=${(event) => go('flows', here().id, { q: event.target.value || null }, true)}>
      <div class="chips" role="group" aria-label="Show">${Object.keys(FILTERS).map(chip)}</div>
      <div class="days"><label ?hidden=${store.token?.scopes.chat}>Score <select name="score" @change=${choose}>${Object.entries({ '': { text: 'all' }, ...SCORES }).map(option)}</select></label>
        <label>Version <input name="version" type="number" min="1" placeholder="all" .value=${only.version ?? ''} @input=${choose}></label></div>
      ${dayFields()}
      ${this.listError ? html`<p class="bad" role="alert">The list does not follow these filters: ${inert(this.listError)}</p>` : ''}
      ${names.length ? html`<p class="dim">Only ${inert(names.map((name) => `${name} ${only[name]}`).join(', '))} <a class="link" href="/flows">Show all</a></p>` : ''}</div>`;
  }

  flow(flow, chosen) {
    const query = new URLSearchParams(here().query);
    query.delete('at');
    return html`<li><a href="/flows/${linked(flow.flow)}${query.size ? `?${query}` : ''}" class="${flow.status} ${flow.forked_from ? 'fork' : ''}" aria-current=${flow.flow.startsWith(chosen) ? 'true' : nothing}>
      <span class="what">${inert(headline(flow.data))}</span>
      <span class="num">${flow.status === 'open' ? (flow.waiting ? 'waiting' : flow.activations ? 'running' : 'queued') : duration(flow.elapsed_ns)}</span>
      <span class="sub">${flow.score === null ? '' : scoreMark(flow.score)} ${flow.forked_from ? 'fork ' : ''}${flow.native ? 'native ' : ''}<code>${flow.topic}</code> ${flow.version ? `v${flow.version}, ` : ''}${flow.user ? `${inert(flow.user)}, ` : ''}${flow.cost ? money(flow.cost) : many(flow.calls, 'call')}${flow.denied ? html` <em class="bad">${flow.denied} denied</em>` : ''}${flow.status === 'failed' ? html` <em class="bad">failed</em>` : ''}</span>
      <span class="num dim">${clock(flow.time)}</span></a></li>`;
  }

  async older() {
    await loadOlderFlows(filter()).catch((error) => { this.listError = error.message; });
    this.requestUpdate();
  }
}
customElements.define('manes-app', App);
