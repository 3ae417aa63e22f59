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
 * The tab keeps the name of its thread, the text that is being typed, and the messages that the host has not accepted yet.
 * @type {{topic: string, user: string, thread: string, isOld: boolean, draft: string, unsent: Message[]}}
 */
const talk = { topic: '', user: '', thread: randomId(), isOld: false, draft: '', unsent: [], ...JSON.parse(sessionStorage.getItem(CHAT) ?? '{}') };
let isSending = false;

/** @param {Partial<typeof talk>} changes */
function keep(changes) {
  Object.assign(talk, changes);
  sessionStorage.setItem(CHAT, JSON.stringify(talk));
}

/** The messages that the host has not got. */
export const unsentTexts = () => talk.unsent.map(({ text }) => text);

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
  const body = JSON.stringify({ topic: topic || talk.topic, data: dataOf(text), thread, user: user || null });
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
  if (isSending || !message || !talk.topic) return;
  isSending = true;
  try {
    await deliver(message);
  } catch (error) {
    // A new link loads the page again, which then sends the message.
    if (error instanceof LinkNeeded) return;
    message.error = /** @type {Error} */ (error).message;
  }
  const page = /** @type {Chat | null} */ (document.querySelector('manes-chat'));
  await page?.load();
  keep({ unsent: talk.unsent.filter((other) => other !== message || message.error) });
  page?.requestUpdate();
  isSending = false;
  void sendNext();
}

/** @param {Message} message */
const unsentOf = ({ text, error }) => [{ kind: 'own', text }, error ? { kind: 'bad', text: error } : { kind: 'note', text: store.connected ? 'sending…' : 'This message is not sent yet. This tab sends it when the host answers again.' }].map(lineOf);

class Chat extends Transcript {
  /** @type {string[] | undefined} */
  topics;

  /** The host puts the name of a token before a thread without a user, unless it is already there. */
  get thread() { return store.token && !talk.isOld ? `${/** @type {any} */ (store.token).name}/${talk.thread}` : talk.thread; }

  get user() { return talk.user || null; }

  get mayRate() { return true; }

  async read() {
    if (!this.topics) {
      /** @type {{id: string, preferred?: boolean}[]} */
      const models = (await get('models')).data;
      this.topics = models.map(({ id }) => id);
      // An old thread may have a topic that only a pattern covers.
      if (talk.isOld && !this.topics.includes(talk.topic)) this.topics.push(talk.topic);
      if (!this.topics.includes(talk.topic)) keep({ topic: (models.find(({ preferred }) => preferred) ?? models[0])?.id ?? '' });
    }
    void sendNext();
    return super.read();
  }

  /** The link of a transcript names the thread that the chat continues. */
  connectedCallback() {
    const { query } = here();
    const [thread, topic] = [query.get('thread'), query.get('topic')];
    if (thread && topic) {
      keep({ thread, topic, user: query.get('user') ?? '', isOld: true });
      history.replaceState(null, '', '/chat');
    }
    super.connectedCallback();
  }

  showNewest() {
    this.isAtEnd = true;
    if (here().query.has('before')) go('chat', '', { before: null });
    this.requestUpdate();
  }

  /** @param {Partial<typeof talk>} changes */
  restart(changes) {
    keep({ thread: randomId(), isOld: false, ...changes });
    this.data = undefined;
    this.showNewest();
    void this.load();
  }

  /** @param {SubmitEvent & {target: HTMLFormElement}} event */
  send(event) {
    event.preventDefault();
    const text = String(new FormData(event.target).get('text')).trim();
    if (!text) return;
    const message = { key: randomId(), text, topic: talk.topic, user: talk.user, thread: this.thread };
    keep({ draft: '', unsent: [...talk.unsent.filter(({ error }) => !error), message] });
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
      <form @submit=${this.send}><input name="text" aria-label="Message" placeholder="Message" autocomplete="off" required pattern=".*\\S.*" title="A message needs more than spaces"
        .value=${talk.draft} @input=${(/** @type {Event & {target: HTMLInputElement}} */ event) => keep({ draft: event.target.value })}>
        <button class="act main" ?disabled=${!talk.topic && store.connected}>Send</button></form></main>`;
  }
}
customElements.define('manes-chat', Chat);
