// One flow: causes and time in the same rows, a strip with every recorded call, and the call at the playhead.
import { LitElement, classMap, html, nothing, svg } from './vendor/lit.js';
import { download, get, isExported, post, readsAll } from './api.js';
import { go, threadQuery } from './address.js';
import { askedCall, askedPeople } from './approvals.js';
import { changesIn, decisions } from './decisions.js';
import { askedInput } from './input.js';
import { callKind as kind, callName, callNumber, callSummary, conversation, functionName, isLog, isModel } from './calls.js';
import { place } from './place.js';
import { scoreLine } from './scores.js';
import { failurePlace, stackList } from './stack.js';
import { handle, inert, json, parsed, value } from './value.js';
import { loadFlow, timed } from './view.js';
import { waitText } from './waits.js';
import { linked } from './partitions.js';
import { cachedShare, count, duration, many, money, short, size } from './words.js';
import { changedFiles, patches, terminal, workspaceOf } from './workspace.js';
import './forked.js';
import './what-if.js';
import './workflow.js';

const ROW = 30;
const LANE = 18;
/** Number of rows that are drawn at first. */
const ROWS_MAX = 200;
/** Number of bars in the strip. With more calls, a bar stands for several. */
const BARS_MAX = 240;
/** Calls around the playhead that the list shows. */
const LIST_PAGE = 100;
/** A growing flow is read again after this time, or after a multiple of the time that the last read took. */
const RELOAD_MS = 250;
const RELOAD_FACTOR = 4;
/** The clock of a running flow moves at this interval. */
const TICK_MS = 500;
/** The waits of a flow can change without a record of this flow, so it is read again after this many ticks. */
const WAITS_TICKS = 6;

const percent = (part) => `${(part * 100).toFixed(3)}%`;
const pause = (ms) => new Promise((resolve) => { setTimeout(resolve, ms); });
const at = (ns, total) => ({ left: percent(ns / total) });
const copy = (text) => html`<button class="link" @click=${() => navigator.clipboard?.writeText(text)}>Copy</button>`;

class Flow extends LitElement {
  static properties = {
    flow: {},
    at: { type: Number },
    /** True if calls such as clocks and random bytes are shown. */
    hasLocal: { type: Boolean },
    /** Differs when the flow has changed. */
    change: {},
    view: { state: true },
    tab: { state: true },
    error: { state: true },
    replay: { state: true },
    saved: { state: true },
    command: { state: true },
    moment: { state: true },
    allRows: { state: true },
    grants: { state: true },
  };

  createRenderRoot() { return this; }

  constructor() {
    super();
    this.tab = null;
    this.onKey = (event) => this.key(event);
    this.took = 0;
  }

  connectedCallback() {
    super.connectedCallback();
    addEventListener('keydown', this.onKey);
    let ticked = 0;
    this.clock = setInterval(() => {
      if (this.view?.status !== 'open') return;
      if (++ticked % WAITS_TICKS === 0) {
        this.isStale = true;
        this.refresh();
      }
      timed(this.view);
      this.requestUpdate();
    }, TICK_MS);
  }

  disconnectedCallback() {
    super.disconnectedCallback();
    removeEventListener('keydown', this.onKey);
    clearInterval(this.clock);
  }

  willUpdate(changed) {
    if (changed.has('flow')) {
      Object.assign(this, { replay: null, saved: null, command: null, moment: null, grants: null, allRows: false });
      this.load();
    } else if (changed.has('hasLocal')) {
      this.load();
    } else if (changed.has('change')) {
      this.isStale = true;
      this.refresh();
    }
  }

  /** Reads a flow that has changed again, one read at a time. */
  async refresh() {
    if (this.isReading) return;
    this.isReading = true;
    while (this.isStale && this.isConnected) {
      await pause(Math.max(RELOAD_MS, RELOAD_FACTOR * this.took));
      this.isStale = false;
      await this.load();
    }
    this.isReading = false;
  }

  async load() {
    const id = this.flow;
    const begin = performance.now();
    try {
      const view = await loadFlow(id, this.hasLocal);
      if (id !== this.flow) return;
      this.view = view;
      this.error = null;
    } catch (error) {
      // While the host restarts, the page keeps what it has.
      if (id === this.flow && !this.view?.flow.startsWith(id)) Object.assign(this, { error, view: null });
    }
    this.took = performance.now() - begin;
  }

  /** Keeps the call in sight. Scrolls only the list, never the page. */
  updated() {
    const call = this.querySelector('.calls [aria-current]');
    const list = call?.closest('#lower');
    if (!list) return;
    const top = call.getBoundingClientRect().top - list.getBoundingClientRect().top;
    const bottom = list.clientHeight - 90;
    if (top < 50) list.scrollTop += top - 50;
    else if (top > bottom) list.scrollTop += top - bottom;
  }

  /** The call at the playhead. */
  get now() {
    const { steps, status } = this.view;
    if (this.at >= 0) return steps.find((step) => step.record >= this.at) ?? steps.at(-1);
    if (status === 'open') return steps.at(-1);
    // Without a choice, this is the first denied call, the last one before a failure, the last answer of a model, or the capability's answer that said most.
    const said = (step) => (step.parent === null && !/^(base|wasi)$/.test(step.provider) ? step.bytes : 0);
    return steps.find((step) => step.denied) ?? steps.findLast(({ activation }) => activation.next_step === 'dead-letter') ?? steps.findLast(isModel) ?? steps.reduce((best, step) => (said(step) > said(best) ? step : best), steps.at(-1));
  }

  step(to) {
    const { steps, flow } = this.view;
    const step = steps[Math.max(0, Math.min(steps.length - 1, to))];
    go('flows', linked(flow), { at: step.record }, true);
  }

  key(event) {
    const by = { ArrowRight: 1, ArrowLeft: -1 }[event.key];
    const isText = event.target.matches?.('input:not([type=range]), textarea, select');
    if (!by || !this.view?.steps.length || isText || event.ctrlKey || event.metaKey || event.altKey) return;
    event.preventDefault();
    const { steps } = this.view;
    const { place: now, activation } = this.now;
    const isOther = (step) => step.activation !== activation;
    let next = steps[now + by];
    if (event.shiftKey) {
      next = by > 0 ? steps.find((step) => step.place > now && isOther(step)) : steps.findLast((step) => step.place < now && isOther(step));
    }
    if (next) this.step(next.place);
  }

  render() {
    if (this.error) return html`<p class="alone">${this.error.message}</p>`;
    if (!this.view) return nothing;
    const now = this.view.steps.length ? this.now : null;
    return html`<article class="flow">
      ${this.head(now)}
      ${failures(this.view.activations).map((equal) => [this.failure(equal.at(-1), equal.length), failurePlace(this.placed(equal.at(-1)))])}
      ${decisions(this.view.activations)}
      ${this.view.activations.filter((activation) => activation.question).map((activation) => this.question(activation))}
      ${this.view.waits.filter(({ reason }) => reason !== 'approval').map((wait) => html`<p class="asks">${waitText(wait)}</p>`)}
      ${this.graph(now)}
      ${now ? this.strip(now) : ''}
      <div class="split">${this.lower(now)}${now ? this.call(now) : html`<p class="alone">This flow has made no calls.</p>`}</div>
    </article>`;
  }

  head(now) {
    const { activations, calls: steps, events, flow, fork, status, title, tokens, total, cost, scores, version, waits } = this.view;
    const [{ thread, user, record }] = events;
    const id = short(flow);
    const isRunning = status === 'open';
    const agents = new Set(activations.map((activation) => activation.agent)).size;
    const own = steps.filter((step) => step.parent === null);
    const denied = steps.filter((step) => step.denied).length;
    const writes = own.filter((step) => step.effect === 'write' && !step.denied && step.status !== 'reused' && !isModel(step)).length;
    const fuel = activations.reduce((sum, activation) => sum + activation.fuel, 0);
    // A running call counts with the most that it can use.
    const most = isRunning ? 'at most ' : '';
    const facts = [
      html`<b class=${status === 'failed' ? 'bad' : ''}>${isRunning ? (waits.length ? 'waiting' : 'running') : status}</b> ${isRunning ? 'for' : 'in'} ${duration(total)}`,
      many(agents, 'agent'),
      many(own.length, 'call'),
      denied ? html`<b class="bad">${denied} denied</b>` : 'none denied',
      writes ? many(writes, 'write') : 'nothing written',
      ...(fuel ? [html`<span title="The amount of computing, in WebAssembly instructions">${count(fuel)} fuel</span>`] : []),
      ...(tokens ? [`${most}${many(tokens, 'token')}`] : []),
      ...(this.view.cached_tokens ? [cachedShare(this.view.cached_tokens, this.view.input_tokens)] : []),
      ...(cost ? [`${most}${money(cost)}`] : []),
      html`<code>${id}</code>`,
      ...(version ? [`version ${version}`] : []),
      ...(this.view.partition ? [`partition ${this.view.partition}`] : []),
      ...[...new Set(this.view.activations.map(({ native }) => native).filter(Boolean))].map((about) => html`<b>native</b> (${inert(about)})`),
      ...(thread && !fork && !isExported() ? [html`<a class="link" href="/threads?${threadQuery(thread, user, { before: record + 1 })}">Transcript</a>`] : []),
      ...(fork ? [html`fork of <a class="link" href="/flows/${linked(fork.flow)}">${short(fork.flow)}</a>`] : []),
    ];
    const commands = {
      Export: `manes export ${id}`,
      Receipt: `manes receipt ${now?.record ?? events[0].record}${this.view.partition ? ` --partition ${this.view.partition}` : ''}`,
    };
    const button = (name) => html`<button aria-pressed=${this.command === name} @click=${() => { this.command = this.command === name ? null : name; }}>${name}</button>`;
    const result = events.findLast((event) => event.result);
    const changes = changesIn(activations).join(', ');
    return html`<div class="title"><div><h1>${inert(title.slice(0, 300))}${changes ? html` <mark>approved with ${inert(cut(changes, 200))}</mark>` : ''}</h1>
        ${result ? html`<p class="result">${answer(result.data, 240)}</p>` : ''}
        <p class="facts">${facts.map((fact, place) => html`${place ? html`<i></i>` : ''}${fact}`)}</p>${scores.map(scoreLine)}</div>
        <div class="does" role="group" aria-label="Do with this flow">
          <button @click=${this.replayAll} ?disabled=${this.replay === 'running' || !readsAll()}>Replay</button>
          ${isExported() ? '' : html`<button @click=${this.saveAsTest} ?disabled=${isRunning || !readsAll()}>Save as test</button>${Object.keys(commands).map(button)}`}</div></div>
      ${this.replay ? html`<p class="cmd" role="status">${this.replayed()}</p>` : ''}
      ${this.saved ? html`<p class="cmd" role="status">${this.saved}</p>` : ''}
      ${this.command ? html`<p class="cmd" role="status"><code>${commands[this.command]}</code>${copy(commands[this.command])}<span class="dim">Run this in the folder of the project.</span></p>` : ''}`;
  }

  async saveAsTest() {
    const { flow } = this.view;
    this.saved = 'Writing the test…';
    const { name, text, error } = await post(`flows/${flow}/case`, {}).catch((error) => ({ error }));
    if (!error) download(name, text, 'application/toml');
    if (flow !== this.view?.flow) return;
    this.saved = error ? html`<span class="bad">${inert(error.message)}</span>`
      : html`<span>Move the download <code>${inert(name)}</code> into the folder <code>cases</code> of your project, and run <code>manes test</code>.
        It contains the conversation, so read it before you commit it.</span>`;
  }

  async replayAll() {
    this.replay = 'running';
    const { flow } = this.view;
    const result = await post(`flows/${flow}/replay`, {}).catch((error) => ({ error }));
    // The page may show another flow now.
    if (flow === this.view?.flow) this.replay = result;
  }

  replayed() {
    const { error, reports, skipped } = this.replay;
    if (this.replay === 'running') return 'Replaying from the records…';
    if (error) return html`<span class="bad">${error.message}</span>`;
    const differs = reports.filter((report) => !report.identical);
    const calls = reports.reduce((sum, report) => sum + report.calls, 0);
    const rest = skipped.length ? html`<span class="dim">${many(skipped.length, 'attempt')} not replayed: ${inert(skipped[0].why)}</span>` : '';
    const native = reports.some((report) => report.native) ? html`<span class="dim">This has checked the calls of a native program and their grants. <code>manes replay --program</code> also runs the program.</span>` : '';
    if (!reports.length) return html`<b>Not checked</b> ${rest}`;
    if (!differs.length) return html`<b class=${skipped.length ? '' : 'good'}>${skipped.length ? 'Partly checked' : 'Identical'}</b> ${many(reports.length, 'attempt')} and ${many(calls, 'call')} gave the same results again. ${native} ${rest}`;
    return html`<b class="bad">Different</b> ${differs.map((report) => html`<span>${report.agent}: ${inert(report.difference)}</span>`)} ${rest}`;
  }

  /** An attempt with its stack. A record of an older version lacks it, but a replay finds it. */
  placed(failed) {
    const isOwn = ({ activation, attempt, stack }) => activation === failed.activation && attempt === failed.attempt && stack.length > 0;
    return this.replay?.reports?.find(isOwn) ?? failed;
  }

  failure({ activation, agent, attempt, message, next_step, status }, times) {
    const last = this.view.activations.findLast((other) => other.activation === activation);
    const letter = readsAll() && html`<a class="link" href="/letters/${short(activation)}">Dead letter</a>`;
    const next = last.attempt === attempt && { 'dead-letter': letter, question: html`<a class="link" href="/approvals">Decide</a>` }[next_step];
    return html`<p class="fault"><b>${agent}</b> ended as ${status}${times > 1 ? ` ${times} times` : attempt > 1 ? ` in attempt ${attempt}` : ''}: <code>${inert(message)}</code>${next && !isExported() ? html`<span class="dim">${next}</span>` : ''}</p>`;
  }

  /** A call that waits until people approve it. */
  question({ agent, question }) {
    return html`<section class="asks" aria-label="Question"><p><b>${agent}</b> waits for ${question.input ? 'an answer to' : 'an approval of'} <code>${inert(question.about)}</code> ${askedPeople(question)}</p>
      ${question.input ? askedInput(question.input) : ''}${askedCall(question)}
      <p><a class="link" href="/approvals/${short(question.leaf)}">Answer</a> <code class="dim">manes answer ${short(question.leaf)} yes</code></p></section>`;
  }

  graph(now) {
    const { rows: all, total } = this.view;
    const rows = this.allRows ? all : all.slice(0, ROWS_MAX);
    const width = (rows.reduce((most, row) => Math.max(most, row.lane), 0) + 1) * LANE + 14;
    const x = (row) => 13 + row.lane * LANE;
    const y = (row) => row.place * ROW + ROW / 2;
    const isLater = (row) => now !== null && row.record > now.record;
    const edge = (row) => {
      const [fromX, fromY, toX, toY] = [x(row.parent), y(row.parent), x(row), y(row)];
      return fromX === toX ? `M${fromX} ${fromY}V${toY}` : `M${fromX} ${fromY}C${fromX} ${fromY + 22} ${toX} ${fromY + 4} ${toX} ${fromY + 28}V${toY}`;
    };
    const node = (row) => {
      const later = isLater(row) ? 'later' : '';
      if (!row.activation) return svg`<circle cx=${x(row)} cy=${y(row)} r="4" class=${later}></circle>`;
      const failed = /^(done|open|waiting)$/.test(row.activation.status) ? '' : 'failed';
      const current = now?.activation === row.activation ? 'here' : '';
      return svg`<rect x=${x(row) - 5} y=${y(row) - 5} width="10" height="10" rx="2" class="${failed} ${later} ${current}"></rect>`;
    };
    const marks = ticks(total);
    // The labels near the playhead would be below its own label.
    const isFree = (tick) => !now || tick / total < now.at_ns / total - 0.1 || tick / total > now.at_ns / total + 0.035;
    return html`<section class="graph" aria-label="Causes and time" ${place({ '--gut': `${width}px` })}>
      <div class="axis" aria-hidden="true"><span></span><span></span><div>
        ${marks.filter(isFree).map((tick) => html`<span ${place(at(tick, total))}>${tick ? duration(tick).replace(/\.0+ /, ' ') : '0'}</span>`)}
        ${now ? html`<b ${place(at(now.at_ns, total))} class=${now.at_ns / total > 0.94 ? 'end' : ''}>${duration(now.at_ns)}</b>` : ''}</div></div>
      <div class="rows">
        <svg width=${width} height=${rows.length * ROW} aria-hidden="true">${rows.filter((row) => row.parent).map((row) => svg`<path d=${edge(row)} class=${isLater(row) ? 'later' : ''}></path>`)}${rows.map(node)}</svg>
        <div class="grid" aria-hidden="true"><div>${marks.map((tick) => html`<i ${place(at(tick, total))}></i>`)}${now ? html`<b ${place(at(now.at_ns, total))}></b>` : ''}</div></div>
        <ol>${rows.map((row) => (row.activation ? this.attempt(row, now, isLater(row)) : this.event(row, isLater(row))))}</ol>
      </div>
      ${rows.length < all.length ? html`<button class="link more" @click=${() => { this.allRows = true; }}>${many(all.length - rows.length, 'more row')}</button>` : ''}
    </section>`;
  }

  event({ event, parent }, later) {
    const part = event.at_ns / this.view.total;
    const said = event.unrouted ? 'no agent subscribes to this topic' : event.erased ? 'erased' : answer(event.data, 84);
    return html`<li class=${classMap({ event: true, later })}><span></span><span class="name"><code>${event.topic}</code></span>
      <div class="time"><span class="said" ${place(part > 0.5 ? { right: percent(1 - part) } : { left: percent(part) })}>${parent ? said : `from ${event.source}`}</span></div></li>`;
  }

  attempt({ activation, event, parent }, now, later) {
    const { total, steps } = this.view;
    const { agent, at_ns: begin, attempt, calls, end_ns: end, status } = activation;
    const first = calls.length ? steps.find((step) => step.activation === activation) : null;
    const isFine = /^(done|open|waiting)$/.test(status);
    // The duration is after the bar. Without room there, it is before the bar. A bar without room on either side needs
    // none, because it lasts as long as the flow.
    const isAfter = end / total <= 0.86;
    const label = isAfter ? at(end, total) : { right: percent(1 - event.at_ns / total) };
    const hasRoom = isAfter || event.at_ns / total > 0.12;
    return html`<li class=${classMap({ later, here: now?.activation === activation })}><span></span>
      <button class="name" ?disabled=${!first} @click=${() => this.step(first.place)} title="Go to its first call"><b>${agent}</b> <code>${attempt > 1 ? `attempt ${attempt}` : event.topic}</code><span class="sr"> from ${parent?.activation?.agent ?? event.source}</span></button>
      <div class="time"><span class="wait" ${place({ ...at(event.at_ns, total), width: percent((begin - event.at_ns) / total) })}></span>
        <span class="bar ${isFine ? '' : 'failed'}" ${place({ ...at(begin, total), width: percent((end - begin) / total) })}></span>
        ${marks(calls, total).map((call) => html`<i class=${kind(call)} ${place(at(call.at_ns, total))}></i>`)}
        ${hasRoom ? html`<span class="took" ${place(label)}>${isFine ? '' : html`<em class="bad">${status}</em> `}${duration(end - begin)}</span>` : ''}</div></li>`;
  }

  strip(now) {
    const { steps } = this.view;
    const last = steps.length - 1;
    const text = `${now.owner}, ${callName(now)}, ${now.status}`;
    const hasModels = steps.some(isModel);
    const bar = ({ from, to, step }) => {
      const classes = {
        [kind(step)]: true,
        later: from > now.place,
        on: from <= now.place && now.place < to,
        first: from > 0 && steps[from - 1].activation !== steps[from].activation,
      };
      const height = Math.round(5 + Math.min(23, Math.log2(1 + step.bytes / 24) * 2.1));
      return html`<i class=${classMap(classes)} ${place({ '--h': `${height}px` })}></i>`;
    };
    const label = ({ activation, from, calls }) => html`<span ${place({ left: percent(from / steps.length), width: percent(calls / steps.length) })} class=${activation === now.activation ? 'here' : ''}>${activation.agent}</span>`;
    return html`<section class="strip" aria-label="Step through the recorded calls">
      <div class="walk"><button aria-label="Call before" ?disabled=${now.place === 0} @click=${() => this.step(now.place - 1)}>←</button>
        <button aria-label="Next call" ?disabled=${now.place === last} @click=${() => this.step(now.place + 1)}>→</button>
        <span role="status"><b>${count(now.place + 1)}</b> of ${count(steps.length)}<span class="sr">: ${text}</span></span></div>
      <div class="track" ${place({ '--n': String(steps.length) })}>
        <div class="bars" aria-hidden="true">${bars(steps).map(bar)}</div>
        <div class="legs" aria-hidden="true">${turns(steps).filter((turn) => turn.calls / steps.length > 0.075).map(label)}</div>
        <input type="range" min="0" max=${last} .value=${String(now.place)} aria-label="Recorded call" aria-valuetext="${now.place + 1} of ${steps.length}: ${text}" @input=${(event) => this.step(Number(event.target.value))}></div>
      <p class="key"><i class="local"></i>local<i class="read"></i>read<i class="write"></i>write${hasModels ? html`<i class="model"></i>model` : ''}<i class="denied"></i>denied</p></section>`;
  }

  lower(now) {
    const hasPatch = !isExported() && this.view.calls.some(workspaceOf);
    const tabs = { ...(this.view.workflow && { workflow: 'Workflow' }), ...(now && { calls: 'Calls' }), ...(this.view.fork && !isExported() && { forked: 'Side by side' }), ...(hasPatch && { patch: 'Patch' }), events: 'Events', ...(!isExported() && { grants: 'Least grants', whatIf: 'What if' }) };
    const { flow, localCalls } = this.view;
    const shown = this.tab in tabs ? this.tab : Object.keys(tabs)[0];
    const tab = ([name, text]) => html`<button aria-pressed=${shown === name} @click=${() => { this.tab = name; }}>${text}</button>`;
    const show = {
      workflow: () => html`<manes-workflow .flow=${this.view}></manes-workflow>`,
      calls: () => this.calls(now),
      forked: () => html`<manes-forked .flow=${this.view}></manes-forked>`,
      patch: () => patches(this.view),
      events: () => this.events(now),
      grants: () => this.leastGrants(),
      whatIf: () => html`<manes-what-if .flow=${this.view}></manes-what-if>`,
    };
    return html`<section class="lower"><div class="tabs" role="group" aria-label="Show below">${Object.entries(tabs).map(tab)}
        ${shown === 'calls' && localCalls ? html`<button class="link local" @click=${() => go('flows', linked(flow), { local: this.hasLocal ? null : '1' }, true)}>${this.hasLocal ? 'Hide' : 'Show'} ${many(localCalls, 'local call')}</button>` : ''}</div>
      <div id="lower" role="region" aria-label=${tabs[shown]} tabindex="0">${show[shown]()}</div></section>`;
  }

  calls(now) {
    const { steps } = this.view;
    const from = Math.max(0, Math.floor(now.place / LIST_PAGE) * LIST_PAGE - LIST_PAGE);
    const to = Math.min(steps.length, from + 3 * LIST_PAGE);
    const more = (step, text) => html`<li><button class="more" @click=${() => this.step(step)}>${text}</button></li>`;
    let last = null;
    return html`<ol class="calls">${from ? more(from - 1, `${count(from)} earlier`) : ''}${steps.slice(from, to).map((step) => {
      const isFirst = step.activation !== last;
      last = step.activation;
      const classes = { later: step.place > now.place, inner: step.parent !== null, [kind(step)]: true };
      return html`${isFirst ? html`<li class="who">${step.activation.agent}${step.activation.attempt > 1 ? `, attempt ${step.activation.attempt}` : ''}</li>` : ''}<li><button class=${classMap(classes)} aria-current=${step === now ? 'step' : nothing} @click=${() => this.step(step.place)}>
        <span class="rec">${callNumber(step)}</span><i class=${kind(step)}></i><span class="fn">${inert(callName(step))}</span><span class="arg">${this.summary(step)}</span><span class="at">${duration(step.at_ns)}</span></button></li>`;
    })}${to < steps.length ? more(to, `${count(steps.length - to)} later`) : ''}</ol>`;
  }

  summary(step) {
    const { asked, answered, hasFailed } = callSummary(step);
    return html`<span class=${hasFailed ? 'bad' : ''}>${step.args ? asked : size(step.bytes)}${answered ? html` <b>→</b> ${answered}` : ''}</span>`;
  }

  events(now) {
    const event = ({ bytes, data, erased, record, source, topic }) => html`<li class=${now && record > now.record ? 'later' : ''}>
      <p><code><b>${topic}</b></code> <span class="dim">${source}, ${size(bytes)}, record ${record}</span></p>${erased ? 'erased' : value(data)}</li>`;
    return html`<ol class="events">${this.view.events.map(event)}</ol>`;
  }

  leastGrants() {
    const { flow } = this.view;
    const text = this.grants?.split('\n').map(inert).join('\n');
    return html`<p class="lead">The smallest manifest with which the flow would have run in the same way. A replay finds it. <code>manes grants suggest ${short(flow)}</code></p>
      ${text ? html`<p class="lead">${copy(this.grants)}</p><pre>${text}</pre>` : html`<p class="lead"><button class="run" @click=${this.findGrants}>Find the least grants</button></p>`}`;
  }

  async findGrants() {
    const { flow } = this.view;
    this.grants = 'Replaying…';
    const suggested = await get(`flows/${flow}/grants`).catch((error) => ({ manifest: error.message }));
    if (flow === this.view?.flow) this.grants = suggested.manifest;
  }

  /** The call at the playhead, and the state of its owner when the call returned. */
  call(step) {
    const { activation, args, bytes, denial, denied, function: called, leaf, outcome, owner, parent, provider, record, rule } = step;
    const { interfaceName, name } = functionName(called);
    const title = callName(step);
    // The reason can contain text of the agent, so only the last part can be the advice. Only this rule has one.
    const advised = rule === 'default' && /^(.*); allow (?:in (\[[^\]]+\]) )?with: (.*?)$/s.exec(denial ?? '');
    const [, reason, section, line] = advised || [null, denial];
    const event = this.view.events.find((known) => known.id === activation.event);
    const allowed = html`${owner}${parent === null ? '' : `, for a call of ${activation.agent},`} called ${provider === 'base' ? 'the host' : provider}. Allowed by <code>${rule}</code>`;
    const onlyHash = html`<span class="nothing">${size(bytes)}, recorded only as a hash</span>`;
    const talk = conversation(step);
    return html`<section class="moment" aria-label="This call" tabindex="0">
      <header><h2>${inert(title)}</h2><code>${interfaceName}${title === name ? '' : `#${name}`}</code><span class="dim">call ${callNumber(step)}</span></header>
      <p class="rule"><i class=${kind(step)}></i>${denied ? html`<b class="bad">Denied.</b> ${inert(reason || rule)}.` : allowed}</p>
      ${line ? html`<p class="cmd in"><span>This line in <b>${section ?? `[agent.${activation.agent}]`}</b> would allow it</span><code>${inert(line)}</code>${copy(line)}</p>` : ''}
      ${talk ?? terminal(step) ?? html`<div class="io"><div><h3>Arguments</h3>${args ? value(args.length ? args : 'none') : onlyHash}</div>
        <div><h3>Result</h3>${denied ? 'An error with this reason.' : step.status === 'open' ? 'The call is running.' : args || outcome ? value(outcome) : onlyHash}</div></div>`}
      ${changedFiles(this.view.flow, step)}
      ${this.state(step)}
      <h3>Proof</h3><p>Record ${record}, leaf <code title=${leaf}>${leaf.slice(0, 16)}…</code></p>
      ${event ? html`<h3>${activation.agent} handles <code>${event.topic}</code></h3>${event.erased ? 'erased' : value(event.data)}` : ''}</section>`;
  }

  state(step) {
    const { activation, owner, record } = step;
    const isOwn = (other) => other.activation === activation && other.owner === owner;
    const past = this.view.calls.filter((other) => other.record <= record && isOwn(other));
    const logs = past.filter(isLog);
    const held = new Map();
    for (const other of past) {
      if (other.function.includes('[resource-drop]')) for (const dropped of handles(other.args)) held.delete(String(dropped));
      else for (const received of handles(other.outcome)) held.set(String(received), received);
    }
    const log = ({ args: [level, text] }) => html`<span class="log"><em>${level}</em> ${inert(text)}</span>`;
    const call = step.parent ?? step.call;
    const isKnown = this.moment?.activation === activation && this.moment.call === call;
    return html`<h3>${owner} at this moment</h3>
      <dl class="state"><dt>Holds</dt><dd>${held.size ? [...held.values()].map(handle) : html`<span class="nothing">nothing</span>`}</dd>
        <dt>Has logged</dt><dd>${logs.length > 6 ? html`<span class="nothing">${logs.length - 6} lines before</span>` : ''}${logs.length ? logs.slice(-6).map(log) : html`<span class="nothing">nothing yet</span>`}</dd>
        <dt>Code</dt><dd>${isKnown ? this.backtrace() : html`<button class="link" @click=${() => this.replayTo(activation, call)}>Replay up to this call</button>`}</dd></dl>`;
  }

  async replayTo(activation, call) {
    const { activation: id, attempt } = activation;
    const moment = { activation, call };
    this.moment = moment;
    try {
      const { reports, skipped } = await post(`flows/${id}/replay`, { until: call });
      const report = reports.find((known) => known.attempt === attempt);
      const why = skipped.find((known) => known.attempt === attempt)?.why ?? report?.difference;
      if (report?.stopped_before === call) Object.assign(moment, { report });
      else throw new Error(why ?? 'The replay did not reach this call.');
    } catch (error) {
      moment.error = error.message;
    }
    this.requestUpdate();
  }

  backtrace() {
    const { error, report } = this.moment;
    if (error) return html`<span class="bad">${inert(error)}</span>`;
    if (!report) return 'Replaying…';
    const hasNames = report.stack.length > 0;
    return html`${count(report.used_fuel)} fuel used before this call. The functions that were running:
      ${stackList(hasNames ? report.stack : report.backtrace.map((name) => ({ function: name })))}
      ${hasNames ? '' : html`<span class="dim">This component was built without the names of its functions.</span>`}`;
  }
}
customElements.define('manes-flow', Flow);

/** The failed attempts, in groups of equal ones. */
function failures(activations) {
  const failed = activations.filter(({ message, status }) => message && status !== 'done');
  return [...Map.groupBy(failed, ({ agent, message, status }) => JSON.stringify([agent, status, message])).values()];
}

const cut = (text, max) => (text.length > max ? `${text.slice(0, max - 1)}…` : text);

/** The interesting part of an event's data, in one line. */
function answer(data, max) {
  const content = parsed(data ?? '');
  const part = content.answer ?? content.error ?? content.text ?? content;
  return inert(cut(typeof part === 'string' ? part : json(part), max));
}

/** Round points in time, at most eight. */
function ticks(total) {
  const units = [1, 2, 5].flatMap((digit) => Array.from({ length: 7 }, (_, power) => digit * 10 ** (power + 5)));
  const minutes = [0.5, 1, 2, 5, 10, 30, 60, 180, 720, 1440].map((number) => number * 6e10);
  const unit = [...units, ...minutes].sort((one, other) => one - other).find((length) => total / length <= 8) ?? total / 4;
  return Array.from({ length: Math.floor((total * 0.97) / unit) + 1 }, (_, place) => place * unit);
}

/** The bars of the strip. The most serious of its calls decides how a bar looks. */
function bars(steps) {
  const each = Math.ceil(steps.length / BARS_MAX);
  const weight = (step) => (step.denied ? 3 : { write: 2, read: 1 }[step.effect] ?? 0);
  return Array.from({ length: Math.ceil(steps.length / each) }, (_, bar) => {
    const from = bar * each;
    const step = steps.slice(from, from + each).reduce((most, other) => (weight(other) > weight(most) ? other : most));
    return { from, to: from + each, step };
  });
}

/** One mark for all calls at the same place. Local calls have none. */
function marks(calls, total) {
  const seen = new Set();
  return calls.filter((call) => {
    const spot = kind(call) + Math.round((call.at_ns / total) * 600);
    if (spot.startsWith('local') || seen.has(spot)) return false;
    seen.add(spot);
    return true;
  });
}

/** Consecutive calls of the same attempt. */
function turns(steps) {
  const found = [];
  for (const { activation, place: from } of steps) {
    if (found.at(-1)?.activation === activation) found.at(-1).calls += 1;
    else found.push({ activation, from, calls: 1 });
  }
  return found;
}

/** All handles in a value. */
function* handles(data) {
  if (!data || typeof data !== 'object') return;
  if (data['@']) yield data['@'];
  else for (const item of Object.values(data)) yield* handles(item);
}
