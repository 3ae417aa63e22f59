// Events without a tree of targets, as in Node.

/** @typedef {((event: Event) => void) | { handleEvent(event: Event): void }} Listener */
/** @typedef {{ capture?: boolean, once?: boolean, signal?: EventTarget & { aborted: boolean } }} Options */

/** @type {WeakSet<Event>} */
const stopped = new WeakSet();

export class Event {
  /** @type {EventTarget | null} */
  target = null;
  /** @type {EventTarget | null} */
  currentTarget = null;
  defaultPrevented = false;
  cancelBubble = false;

  /** @param {string} type */
  constructor(type, { bubbles = false, cancelable = false } = {}) {
    this.type = String(type);
    this.bubbles = bubbles;
    this.cancelable = cancelable;
  }

  preventDefault() {
    this.defaultPrevented = this.cancelable;
  }

  stopPropagation() {
    this.cancelBubble = true;
  }

  stopImmediatePropagation() {
    stopped.add(this);
  }
}

export class CustomEvent extends Event {
  /**
   * @param {string} type
   * @param {CustomEventInit} [options]
   */
  constructor(type, options) {
    super(type, options);
    this.detail = options?.detail ?? null;
  }
}

/** @type {(options?: Options | boolean) => Options} */
const optionsOf = (options) =>
  typeof options === 'boolean' ? { capture: options } : (options ?? {});

export class EventTarget {
  /** @type {Array<Options & { type: string, listener: Listener }>} */
  #entries = [];

  /** @type {(type: string, listener: Listener, options: Options) => number} */
  #find(type, listener, { capture }) {
    let index = this.#entries.length;
    while (index--) {
      const entry = this.#entries[index];
      if (entry.listener === listener && entry.type === type && !entry.capture === !capture) break;
    }
    return index;
  }

  /** @type {(type: string, listener: Listener | null, options?: Options | boolean) => void} */
  addEventListener(type, listener, options) {
    const { capture, once, signal } = optionsOf(options);
    if (!listener || signal?.aborted || this.#find(type, listener, { capture }) >= 0) return;
    this.#entries.push({ type, listener, capture, once });
    signal?.addEventListener('abort', () => this.removeEventListener(type, listener, options));
  }

  /** @type {(type: string, listener: Listener, options?: Options | boolean) => void} */
  removeEventListener(type, listener, options) {
    const index = this.#find(type, listener, optionsOf(options));
    if (index >= 0) this.#entries.splice(index, 1);
  }

  /** @param {Event} event */
  dispatchEvent(event) {
    Object.assign(event, { target: this, currentTarget: this });
    for (const entry of this.#entries.filter(({ type }) => type === event.type)) {
      if (stopped.has(event) || !this.#entries.includes(entry)) continue;
      const { listener } = entry;
      if (entry.once) this.removeEventListener(event.type, listener, entry);
      try {
        if (typeof listener === 'function') listener.call(this, event);
        else listener.handleEvent(event);
      } catch (error) {
        // The exception is uncaught, but the sender and the other listeners do not see it.
        queueMicrotask(() => {
          throw error;
        });
      }
    }
    stopped.delete(event);
    event.currentTarget = null;
    return !event.defaultPrevented;
  }
}

export class MessageEvent extends Event {
  /**
   * @param {string} type
   * @param {{ data?: unknown, origin?: string, lastEventId?: string }} [options]
   */
  constructor(type, { data = null, origin = '', lastEventId = '' } = {}) {
    super(type);
    Object.assign(this, { data, origin, lastEventId });
  }
}
