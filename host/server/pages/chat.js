// A chat box to try an agent. It is an ordinary client of `POST /v1/runs`.
import { html } from './vendor/lit.js';
import { LinkNeeded, get, request, serverEvents } from './api.js';
import { Page } from './page.js';
import { brief, inert } from './value.js';
import { money, short } from './words.js';

/**
 * @typedef {{kind: string, text: string, link?: string}} Line
 * @typedef {{question: string, lines: Map<string, Line>, flow?: string, cost?: number, isOver: boolean}} Turn
 */

const RETRY_MS = 1000;

const randomId = () => Array.from(crypto.getRandomValues(new Uint8Array(8)), (byte) => byte.toString(16).padStart(2, '0')).join('');

/** The conversation outlives a visit to another page. */
const talk = { topic: '', user: '', thread: randomId(), turns: /** @type {Turn[]} */ ([]) };

/** An agent that expects an object gets it as JSON. @param {string} text */
function dataOf(text) {
  try {
    return text.startsWith('{') ? JSON.parse(text) : text;
  } catch {
    return text;
  }
}

/** Adds an event of the stream to its turn. @param {Turn} turn @param {any} event */
function apply(turn, event) {
  const { lines } = turn;
  if (event.type === 'start') {
    turn.flow = event.flow;
  } else if (event.type === 'text') {
    const before = lines.get(`m${event.message}`)?.text ?? (event.reply ? '' : `${event.agent}: `);
    lines.set(`m${event.message}`, { kind: event.reply ? 'reply' : 'note', text: before + event.text });
  } else if (event.type === 'withdraw') {
    for (const message of event.messages) lines.delete(`m${message}`);
  } else if (event.type === 'tool') {
    lines.set(`c${event.call}`, { kind: 'note', text: `${event.name} ${brief(event.arguments, 90)} → ${brief(event.result ?? event.status, 90)}` });
  } else if (event.type === 'approval') {
    lines.set(event.question, { kind: 'waits', text: `${event.about} waits for an approval.`, link: `/approvals/${short(event.question)}` });
  } else if (event.type === 'answer') {
    lines.set(event.question, { kind: 'note', text: event.by ? `${event.approved ? 'Approved' : 'Refused'} by ${event.by}.` : 'Nobody has answered in time.' });
  } else if (event.type === 'retry') {
    lines.set('retry', { kind: 'note', text: `${event.agent} tries again: ${event.reason}` });
  } else if (event.type === 'end') {
    const isShown = [...lines.values()].some(({ kind, text }) => kind === 'reply' && text.trim() === event.text.trim());
    if (event.text && !isShown) for (const line of lines.values()) if (line.kind === 'reply') line.kind = 'note';
    if (event.error || !isShown) lines.set('end', { kind: event.error ? 'bad' : 'reply', text: event.error ?? (event.text || 'The flow has no result.') });
    Object.assign(turn, { cost: event.cost, isOver: true });
  }
}

/** Streams a turn to its end, also through restarts of the host. @param {Turn} turn */
async function run(turn) {
  const body = JSON.stringify({ topic: talk.topic, data: dataOf(turn.question), thread: talk.thread, user: talk.user || null });
  const headers = { 'Content-Type': 'application/json', 'Idempotency-Key': randomId(), 'Last-Event-ID': '' };
  const show = () => /** @type {Chat | null} */ (document.querySelector('manes-chat'))?.requestUpdate();
  while (!turn.isOver) {
    try {
      const answer = await request('runs', { method: 'POST', headers, body });
      for await (const { id, data } of serverEvents(answer.body)) {
        if (!id || !data) continue;
        headers['Last-Event-ID'] = id;
        apply(turn, JSON.parse(data));
        show();
      }
    } catch (error) {
      const { status, message } = /** @type {Error & {status: number}} */ (error);
      if (error instanceof LinkNeeded || (status <= 500 && status !== 429)) apply(turn, { type: 'end', error: message, text: '' });
    }
    show();
    if (!turn.isOver) await new Promise((resolve) => { setTimeout(resolve, RETRY_MS); });
  }
}

/** @param {Turn} turn */
const turnOf = ({ question, lines, flow, cost, isOver }) => html`<li class="own">${inert(question)}</li>
  ${[...lines.values()].map(({ kind, text, link }) => html`<li class=${kind}>${inert(text)}${link ? html` <a class="link" href=${link}>Answer</a>` : ''}</li>`)}
  <li class="note">${isOver ? '' : '… '}${flow ? html`<a class="link" href="/flows/${short(flow)}">flow ${short(flow)}</a>` : ''}${cost ? ` ${money(cost)}` : ''}</li>`;

/** @extends {Page<string[]>} */
class Chat extends Page {
  async read() {
    /** @type {{data: {id: string}[]}} */
    const { data } = await get('models');
    talk.topic ||= data[0]?.id ?? '';
    return data.map(({ id }) => id);
  }

  updated() {
    this.querySelector('.turns')?.lastElementChild?.scrollIntoView({ block: 'nearest' });
  }

  /** @param {Partial<typeof talk>} changes */
  restart(changes) {
    Object.assign(talk, { thread: randomId(), turns: [] }, changes);
    this.requestUpdate();
  }

  /** @param {SubmitEvent & {target: HTMLFormElement}} event */
  send(event) {
    event.preventDefault();
    const turn = { question: String(new FormData(event.target).get('text')).trim(), lines: new Map(), isOver: false };
    event.target.reset();
    talk.turns.push(turn);
    this.requestUpdate();
    void run(turn);
  }

  render() {
    /** @param {'topic' | 'user'} name */
    const change = (name) => (/** @type {Event & {target: HTMLInputElement}} */ event) => this.restart({ [name]: event.target.value.trim() });
    return html`<main class="page chat"><h1>Chat</h1>${this.problem()}
      <div class="filters"><div class="days">
        <label>Topic <select @change=${change('topic')}>${this.data?.map((topic) => html`<option ?selected=${topic === talk.topic}>${topic}</option>`)}</select></label>
        <label>User <input name="user" placeholder="none" .value=${talk.user} @change=${change('user')}></label></div>
        <button class="link" @click=${() => this.restart({})}>New thread</button></div>
      <ol class="turns" aria-live="polite" aria-label="Conversation" tabindex="0">${talk.turns.length ? talk.turns.map(turnOf) : html`<li class="note">Each message starts a real flow, with real tools and costs. A message that is a JSON object is sent as such.</li>`}</ol>
      <form @submit=${this.send}><input name="text" aria-label="Message" placeholder="Message" autocomplete="off" required>
        <button class="act main" ?disabled=${!talk.topic}>Send</button></form></main>`;
  }
}
customElements.define('manes-chat', Chat);
