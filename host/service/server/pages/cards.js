// A list of cards with buttons that act. Whatever arrives or leaves, no button moves, and no other one takes its place: a new card
// comes last, a card keeps the content with which it arrived, and a closed one keeps its size until the reader removes it.
import { html, repeat } from './vendor/lit.js';
import { store } from './api.js';
import { here } from './address.js';
import { Page } from './page.js';
import { place } from './place.js';
import { inert } from './value.js';

/**
 * @typedef {{target: string, arguments: string, certain: boolean}} Write
 * @typedef {{role: string, text: string, later: boolean}} Message
 * @typedef {{id: string, activation: string, agent: string, flow: string, user: string | null, source: string, request: string | null,
 *   time: string, record: number, status: string, message: string, writes: Write[], not_retried: string | null, may_requeue: boolean,
 *   question: import('./approvals.js').Question | null, conversation?: Message[]}} Letter
 * @typedef {object} Card
 * @property {string} key
 * @property {Letter} letter The letter as it arrived.
 * @property {Letter} now Its latest state.
 * @property {string} [mode] The form that the reader has opened.
 * @property {boolean} [isSending]
 * @property {string} [error] Why the host has refused the last action.
 * @property {{text: string, isOwn: boolean, height: number}} [outcome] How it was closed, and the height that its controls had.
 */

/** The most open cards, and the most cards of all. Further letters follow when there is room. */
const OPEN_MAX = 100;
const CARDS_MAX = 500;
/** The second half of a double click comes within this time and distance. */
const DOUBLE_MS = 600;
const DOUBLE_PIXELS = 8;

// The first half can open a form or a page, and so bring another button under the pointer.
let last = { timeStamp: -Infinity, clientX: 0, clientY: 0 };
addEventListener('click', (event) => {
  // Keys and assistive tools click without a pointer.
  if (!event.detail) return;
  const isNear = Math.hypot(event.clientX - last.clientX, event.clientY - last.clientY) < DOUBLE_PIXELS;
  const isSecond = event.detail > 1 || (isNear && event.timeStamp - last.timeStamp < DOUBLE_MS);
  last = event;
  if (!isSecond || !(event.target instanceof Element) || !event.target.closest('.cards button')) return;
  event.preventDefault();
  event.stopPropagation();
}, { capture: true });

/** A letter that returns after a retry has the same id, but another record. @param {Letter} letter */
const keyOf = ({ id, record }) => `card-${id}-${record}`;

/** @param {Letter} letter */
export function writesOf({ writes }) {
  /** @param {Write} write */
  const row = (write) => html`<div><dt>${write.certain ? 'Written' : 'May be written'}</dt><dd><code>${inert(write.target)}</code> ${inert(write.arguments)}</dd></div>`;
  return writes.length ? html`<dl class="writes">${writes.map(row)}</dl>` : '';
}

/** @extends {Page<Letter[]>} */
export class Cards extends Page {
  /** @type {Map<string, Card>} */
  cards = new Map();
  /** The number of letters that have no card yet. */
  following = 0;
  /** The keys of removed cards, which a list that was read earlier still has. @type {Set<string>} */
  removed = new Set();

  /** @param {Map<string, unknown>} changed */
  willUpdate(changed) {
    if (changed.has('address')) {
      this.cards = new Map();
      this.data = undefined;
    }
    super.willUpdate(changed);
  }

  /** The letters that the address selects. */
  get letters() { return this.data?.filter(({ id }) => id.startsWith(here().id)) ?? []; }

  arrived() {
    const open = new Map(this.letters.map((letter) => [keyOf(letter), letter]));
    for (const key of this.removed) if (!open.delete(key)) this.removed.delete(key);
    for (const card of this.cards.values()) {
      const now = open.get(card.key);
      open.delete(card.key);
      if (now) card.now = now;
      // The letters of a partition that does not answer are only missing from the list.
      else if (!card.outcome && !card.isSending && !store.missing.size) this.left(card);
    }
    const room = Math.min(OPEN_MAX - [...this.cards.values()].filter(({ outcome }) => !outcome).length, CARDS_MAX - this.cards.size);
    for (const [key, letter] of [...open].slice(0, room)) this.cards.set(key, { key, letter, now: letter });
    this.following = Math.max(open.size - room, 0);
  }

  /** Closes a card that someone else has dealt with. @param {Card} card */
  left(card) { this.close(card, 'This is no longer open.', false); }

  /** @param {Card} card @param {string} text @param {boolean} isOwn */
  close(card, text, isOwn) {
    const height = this.querySelector(`#${card.key} .controls`)?.getBoundingClientRect().height ?? 0;
    card.outcome = { text, isOwn, height };
    this.requestUpdate();
  }

  /** Sends the one action of a card. @param {Card} card @param {() => Promise<string>} action Returns the outcome in words. */
  async act(card, action) {
    if (card.isSending || card.outcome) return;
    Object.assign(card, { isSending: true, error: undefined });
    this.requestUpdate();
    try {
      this.close(card, await action(), true);
    } catch (error) {
      card.error = error instanceof Error ? error.message : String(error);
    }
    card.isSending = false;
    this.requestUpdate();
  }

  /** @param {Card} card */
  isLocked(card) { return Boolean(card.isSending) || !store.connected; }

  /** The room for what becomes known after a card has arrived. @param {Card} card @param {unknown} [rest] */
  news({ error }, rest) {
    return html`<div class="news" role="status" tabindex="0">${error ? html`<p class="bad">${inert(error)}</p>` : ''}${rest}</div>`;
  }

  /** The row above the cards. @param {unknown} own */
  bar(own) {
    // The cards move at the click, and not when a later answer of the host arrives.
    const remove = () => {
      for (const { key, outcome } of this.cards.values()) {
        if (!outcome) continue;
        this.cards.delete(key);
        this.removed.add(key);
      }
      this.arrived();
      this.requestUpdate();
    };
    const hasClosed = [...this.cards.values()].some(({ outcome }) => outcome);
    return html`<div class="above"><span>${own}</span>${hasClosed ? html`<button class="link" @click=${remove}>Remove the closed ones</button>` : ''}</div>`;
  }

  /** @param {(letter: Letter) => unknown} content @param {(card: Card) => unknown} controls */
  list(content, controls) {
    /** @param {Card} card */
    const shown = (card) => html`<section class="question ${card.outcome ? 'closed' : ''}" id=${card.key}>${content(card.letter)}
      <div class="controls" ${place(card.outcome ? { height: `${card.outcome.height}px` } : {})}>${card.outcome ? '' : controls(card)}
        <div role="status">${card.outcome ? html`<p class="decided ${card.outcome.isOwn ? 'own' : ''}" tabindex="0">${inert(card.outcome.text)}</p>` : ''}</div></div></section>`;
    return html`${repeat(this.cards.values(), (/** @type {Card} */ card) => card.key, shown)}
      <p class="lead news">${this.following ? `${this.following} more will follow when these are closed and removed.` : ''}</p>`;
  }
}
