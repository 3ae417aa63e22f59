// js-tiktoken decodes its whole table at the start, which takes seconds and more memory than an agent has.

import { ours, replaced } from './patch.js';

const DECODING =
  /const uncompressed = ranks\.bpe_ranks[^]*?this\.textMap\.set\(rank, bytes\);\s*\}/;

/** @type {import('./patch.js').Adapter} */
export const compactRanks = (code, path) =>
  code.includes('ranks.bpe_ranks')
    ? replaced(
        code,
        path,
        DECODING,
        `Object.assign(this, ${ours('ranks.js')}.tablesOf(ranks.bpe_ranks));`,
      )
    : code;
