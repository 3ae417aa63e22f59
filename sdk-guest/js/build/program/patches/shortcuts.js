// Spares libraries work that is cheap in Node and slow in an interpreter. No result changes, so a version of a
// library in which a pattern is missing simply stays as it is.

/** @typedef {import('./patch.js').Adapter} Adapter */

/** @type {Adapter} OpenAI's client looks for the end of a line byte by byte. It now starts at the right byte. */
export const lineEnds = (code) =>
  code.replace(
    /while \(searchStartIndex < dataEnd\) \{\s+const byte = data\[searchStartIndex\];\s+if \(byte === (10|0x0a) \|\| byte === (13|0x0d)\) \{\s+break;\s+\}\s+searchStartIndex \+= 1;\s+\}/,
    `const manesFeed = data.subarray(0, dataEnd).indexOf(10, searchStartIndex);
    if (manesFeed > 0 && !data.subarray(searchStartIndex, manesFeed).includes(13)) searchStartIndex = manesFeed;
    $&`,
  );

/** @type {Adapter} A lent saver keeps texts, so its serializer need not turn each checkpoint into bytes. */
export const textCheckpoints = (code) =>
  code.replace(
    /(_dumps\(obj\) \{\s+return )(new TextEncoder\(\))(?=\.encode\()/,
    '$1(this.manesKeepsText ? { encode: String } : $2)',
  );

/** @type {Adapter} LangChain converts the same few names for each message in each checkpoint. */
export const plainKeys = (code) =>
  code.replace(
    /function snakeCase\(key\) \{/,
    `const manesKeys = new Map();
    $& return manesKeys.get(key) ?? manesKeys.set(key, manesSnakeCase(key)).get(key); }
    function manesSnakeCase(key) {`,
  );
