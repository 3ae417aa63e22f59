import { activation } from '../activation.js';
import { unfinished } from '../unfinished.js';
import { checkedPrefix, load, store } from './stored.js';

/** A `Session` of the OpenAI Agents SDK in the memory. */
export class ThreadSession {
  #prefix;

  constructor(prefix = 'thread/session/') {
    this.#prefix = checkedPrefix(prefix);
  }

  /** @returns {unknown[]} */
  #items() {
    return load(this.#prefix) ?? [];
  }

  async getSessionId() {
    return this.#prefix;
  }

  async getItems(limit = Infinity) {
    if (!activation.keepsUnfinished && unfinished().length > 0) {
      activation.keepsUnfinished = true;
      await this.addItems(unfinished().map(itemOf));
    }
    return limit > 0 ? this.#items().slice(-limit) : [];
  }

  /** @param {unknown[]} items */
  async addItems(items) {
    if (items.length > 0) store(this.#prefix, [...this.#items(), ...items]);
  }

  async popItem() {
    const items = this.#items();
    if (items.length > 0) store(this.#prefix, items.slice(0, -1));
    return items.at(-1);
  }

  async clearSession() {
    if (this.#items().length > 0) store(this.#prefix, undefined);
  }
}

/** @type {(message: any) => object} The SDK takes an earlier answer only in the form in which it has made it. */
export const itemOf = (message) =>
  message.role === 'assistant' && typeof message.content === 'string'
    ? {
        role: 'assistant',
        status: 'completed',
        content: [{ type: 'output_text', text: message.content }],
      }
    : message;
