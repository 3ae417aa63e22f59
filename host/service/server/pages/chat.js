// A chat box to try an agent: the transcript of a thread, with a form that sends to `POST /v1/runs`.
import { html } from './vendor/lit.js';
import { CHAT, LinkNeeded, get, request, store } from './api.js';
import { go, here } from './address.js';
import { Transcript } from './transcript.js';
import { lineOf } from './turn.js';

/** @typedef {{key: string, text: string, topic: string, user: string, thread: string, error?: string}} Message */

const RETRY_MS = 1000;

const randomId = () => Array.from(crypto.getRandomValues(new Uint8Array(8)), (byte) => byte.toString(16).padStart(2, '0')).join('');

/**
 * The tab keeps the name of its thread, and the messages that the host has not accepted yet.
 * @type {{topic: string, user: string, thread: string, unsent: Message[]}}
 */
const talk = { topic: '', user: '', thread: randomId(), unsent: [], ...JSON.parse(sessionStorage.getItem(CHAT) ?? '{}') };
let isSending = false;

/** @param {Partial<typeof talk>} changes */
function keep(changes) {
  Object.assign(talk, changes);
  sessionStorage.setItem(CHAT, JSON.stringify(talk));
}

/** An agent that expects an object gets it as JSON. @param {string} text */
function dataOf(text) {
  try {
    return text.startsWith('{') ? JSON.parse(text) : text;
  } catch {
    return text;
  }
}

/** Sends a message, also through reloads and restarts of the host. Its key lets it start only one flow. @param {Message} message */
async function deliver({ key, text, topic, user, thread }) {
  const body = JSON.stringify({ topic, data: dataOf(text), thread, user: user || null });
  const headers = { 'Content-Type': 'application/json', 'Idempotency-Key': key };
  for (;;) {
    try {
      const events = (await request('runs', { method: 'POST', headers, body })).body?.pipeThrough(new TextDecoderStream()).getReader();
      // The first event with an id says that the message is durable.
      const first = await events?.read();
      await events?.cancel();
      if (first?.value?.startsWith('id:')) return;
    } catch (error) {
      const { status } = /** @type {{status: number}} */ (error);
      if (error instanceof LinkNeeded || (status <= 500 && status !== 429)) throw error;
    }
    await new Promise((resolve) => { setTimeout(resolve, RETRY_MS); });
  }
}

/** Sends the waiting messages one at a time, so that they keep their order. */
async function sendNext() {
  const message = talk.unsent.find(({ error }) => !error);
  if (isSending || !message) return;
  isSending = true;
  await deliver(message).catch((error) => { message.error = error.message; });
  const page = /** @type {Chat | null} */ (document.querySelector('manes-chat'));
  await page?.load();
  keep({ unsent: talk.unsent.filter((other) => other !== message || message.error) });
  page?.requestUpdate();
  isSending = false;
  void sendNext();
}

/** @param {Message} message */
const unsentOf = ({ text, error }) => [{ kind: 'own', text }, error ? { kind: 'bad', text: error } : { kind: 'note', text: 'sending…' }].map(lineOf);

class Chat extends Transcript {
  /** @type {string[] | undefined} */
  topics;

  /** The host puts the name of a token before a thread without a user, unless it is already there. */
  get thread() { return store.token ? `${/** @type {any} */ (store.token).name}/${talk.thread}` : talk.thread; }

  get user() { return talk.user || null; }

  get mayRate() { return true; }

  async read() {
    this.topics ??= (await get('models')).data.map((/** @type {{id: string}} */ { id }) => id);
    if (!this.topics?.includes(talk.topic)) keep({ topic: this.topics?.[0] ?? '' });
    void sendNext();
    return super.read();
  }

  showNewest() {
    this.isAtEnd = true;
    if (here().query.has('before')) go('chat', '', { before: null });
    this.requestUpdate();
  }

  /** @param {Partial<typeof talk>} changes */
  restart(changes) {
    keep({ thread: randomId(), ...changes });
    this.data = undefined;
    this.showNewest();
    void this.load();
  }

  /** @param {SubmitEvent & {target: HTMLFormElement}} event */
  send(event) {
    event.preventDefault();
    const text = String(new FormData(event.target).get('text')).trim();
    const message = { key: randomId(), text, topic: talk.topic, user: talk.user, thread: this.thread };
    keep({ unsent: [...talk.unsent.filter(({ error }) => !error), message] });
    event.target.reset();
    this.showNewest();
    void sendNext();
  }

  render() {
    /** @param {'topic' | 'user'} name */
    const change = (name) => (/** @type {Event & {target: HTMLInputElement}} */ event) => this.restart({ [name]: event.target.value.trim() });
    const unsent = talk.unsent.filter(({ thread }) => thread === this.thread);
    const hint = html`<li class="note">Each message starts a real flow, with real tools and costs. A message that is a JSON object is sent as such.</li>`;
    return html`<main class="page chat"><h1>Chat</h1>${this.problem()}
      <div class="filters"><div class="days">
        <label>Topic <select @change=${change('topic')}>${this.topics?.map((topic) => html`<option ?selected=${topic === talk.topic}>${topic}</option>`)}</select></label>
        <label>User <input name="user" placeholder="none" .value=${talk.user} @change=${change('user')}></label></div>
        <button class="link" @click=${() => this.restart({})}>New thread</button></div>
      ${this.list(this.data?.turns.length === 0 && !unsent.length ? hint : unsent.map(unsentOf))}
      <form @submit=${this.send}><input name="text" aria-label="Message" placeholder="Message" autocomplete="off" required>
        <button class="act main" ?disabled=${!talk.topic}>Send</button></form></main>`;
  }
}
customElements.define('manes-chat', Chat);
