// `Intl.Segmenter` for the packages that measure text on a terminal, and create one when they are loaded.
// `Intl` itself stays undefined, so that other packages keep their fallbacks.

import { absence } from './absent.js';

const GRAPHEME =
  /\r\n|\p{Regional_Indicator}{2}|[^](?:\u200d\p{Extended_Pictographic}|[\p{M}\p{Emoji_Modifier}\u200d\u{e0020}-\u{e007f}])*/gu;

export class Segmenter {
  /** @type {string} */
  #granularity;

  /**
   * @param {unknown} [_locale]
   * @param {{ granularity?: string }} [options]
   */
  constructor(_locale, { granularity = 'grapheme' } = {}) {
    this.#granularity = granularity;
  }

  /** @param {string} input */
  segment(input) {
    if (this.#granularity !== 'grapheme')
      throw absence(`the sandbox cannot find the boundaries of a ${this.#granularity} in a text`);
    return [...input.matchAll(GRAPHEME)].map(({ 0: segment, index }) => ({
      segment,
      index,
      input,
    }));
  }
}
