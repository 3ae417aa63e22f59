// The base of the pages that show one answer of the host, and read it again when the ledger or the address changes.
import { LitElement, html } from './vendor/lit.js';
import { store } from './api.js';

const RELOAD_MS = 1000;
/** A slow answer is read again only after this multiple of its time. */
const RELOAD_FACTOR = 10;

/**
 * The minified library has no types, and those that a checker infers from it are too narrow.
 * @type {new () => HTMLElement & { requestUpdate(): void, updateComplete: Promise<boolean>, connectedCallback(): void, disconnectedCallback(): void }}
 */
export const Base = /** @type {never} */ (LitElement);

/** @template T */
export class Page extends Base {
  static properties = { records: { type: Number }, address: {}, online: { type: Boolean } };

  /** @type {T | undefined} */
  data;
  error = '';
  /** Counts the reads, so that only the last one is shown. */
  reads = 0;
  took = 0;
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  timer;

  createRenderRoot() { return this; }

  disconnectedCallback() {
    super.disconnectedCallback();
    clearTimeout(this.timer);
  }

  /** @param {Map<string, unknown>} changed */
  willUpdate(changed) {
    if (changed.has('address')) void this.load();
    else if (changed.has('records')) this.loadSoon();
  }

  loadSoon() {
    this.timer ??= setTimeout(() => this.load(), Math.max(RELOAD_MS, RELOAD_FACTOR * this.took));
  }

  async load() {
    clearTimeout(this.timer);
    this.timer = undefined;
    const [own, began] = [++this.reads, performance.now()];
    const result = await this.read().then((data) => ({ data, error: '' }), (error) => ({ error: error.message }));
    if (own !== this.reads) return;
    Object.assign(this, result, { took: performance.now() - began });
    if (!this.error) this.arrived();
    this.requestUpdate();
  }

  /** Called when `data` is new. */
  arrived() {}

  /** @returns {Promise<T>} */
  read() { throw new Error('each page reads its own data'); }

  /** The last error. It lies above what the page already shows, so that nothing moves. The frame reports a host that does not answer. */
  problem() {
    if (!this.error || (this.data && !store.connected)) return '';
    return html`<p class=${this.data ? 'fault notices' : 'bad'} role="alert">${this.error}</p>`;
  }
}
