// The tables of js-tiktoken. They keep each token in Base64, and convert only those that are looked up.

/** @param {string} text Each line has a mark, the rank of its first token, and tokens. */
export function tablesOf(text) {
  /** @type {string[]} */
  const tokens = [];
  /** @type {Map<string, number>} */
  const ranks = new Map();
  for (const line of text.split('\n').filter(Boolean)) {
    const words = line.split(' ');
    for (let index = 2, rank = Number(words[1]); index < words.length; index += 1, rank += 1) {
      tokens[rank] = words[index];
      ranks.set(words[index], rank);
    }
  }
  return {
    rankMap: {
      /** @param {string} bytes Numbers between commas. */
      get: (bytes) => ranks.get(btoa(String.fromCharCode(...bytes.split(',').map(Number)))),
    },
    textMap: {
      /** @param {number} rank */
      get: (rank) =>
        tokens[rank] && Uint8Array.from(atob(tokens[rank]), (character) => character.charCodeAt(0)),
    },
  };
}
