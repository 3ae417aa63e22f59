// `RegExp.$1` and its relatives, which the engine lacks. Remembering each match slows down all regular
// expressions, so it happens only for code that names these properties.

/** @type {(code: string) => boolean} */
export const readsLastMatch = (code) =>
  /\bRegExp(\[["'`]\$|\.(\$[1-9_]|input|lastMatch|lastParen|leftContext|rightContext))/.test(code);

/** @type {Array<[names: string[], read: (match: RegExpExecArray) => string | undefined]>} */
const PROPERTIES = [
  [['$_', 'input'], ({ input }) => input],
  [['$&', 'lastMatch'], ([whole]) => whole],
  [['$+', 'lastParen'], (match) => match.slice(1).at(-1)],
  [['$`', 'leftContext'], ({ input, index }) => input.slice(0, index)],
  [["$'", 'rightContext'], (match) => match.input.slice(match.index + match[0].length)],
];
for (let group = 1; group <= 9; group += 1)
  PROPERTIES.push([[`$${group}`], (match) => match[group]]);

export function rememberMatches() {
  if (Object.hasOwn(RegExp, '$1')) return;
  const { exec } = RegExp.prototype;
  /** @type {RegExpExecArray | undefined} */
  let last;
  // `test`, `match` and `replace` all call this method.
  RegExp.prototype.exec = function (text) {
    const match = exec.call(this, text);
    // The caller may change its array.
    if (match) last = Object.assign([], match);
    return match;
  };
  for (const [names, read] of PROPERTIES) {
    const get = () => (last && read(last)) ?? '';
    for (const name of names) Object.defineProperty(RegExp, name, { get, configurable: true });
  }
}
