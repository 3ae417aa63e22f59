// Numbers that a double cannot hold. They keep their digits in JSON, and conversions that would change them throw.
// `JSON` itself is changed, so that the SDK uses it for the calls of tools too.

const { parse, stringify } = JSON;
const { parseInt } = globalThis;

/** The beginning of a string that stands for a number. It has a character for private use. */
const MARK = '\uf8ffdigits:';
const MARKED = /"\uf8ffdigits:(-?\d[\d.eE+-]*)"/g;
const MAY_BE_LONG = /\d[\d.]{15}|\d[eE]\+?\d{2}/;
const STRING_OR_NUMBER = /"[^"\\]*(?:\\.[^"\\]*)*"|-?\d[\d.eE+-]*/g;

/** From here on, doubles are more than a hundredth apart. */
const CENTS_MAX = 2 ** 46;
/** @type {Set<number>} Large doubles that JSON or the code has written as such, so they have lost nothing. */
const written = new Set();

/** A fraction that is too large to keep its cents. As a string, it would make `+` join digits. */
export class LongFraction {
  /** @param {string} digits */
  constructor(digits) {
    this.digits = digits;
  }

  toString() {
    return this.digits;
  }

  valueOf() {
    throw new RangeError(`${this.digits} has too many digits; use String(x), or round it with parseFloat(x)`);
  }
}

/** @param {string} text */
const significant = (text) => text.replace(/e.*|\D/gi, '').replace(/^0+|0+$/g, '');

/** @param {string} text Returns the value of a number in JSON or in code. */
export function numberOf(text) {
  const number = Number(text);
  if (/^(-?\d+$|0[box])/i.test(text)) return Number.isSafeInteger(number) ? number : BigInt(text);
  if (!(Math.abs(number) >= CENTS_MAX)) return number;
  // Some programs write every double with 17 digits.
  const forms = [String(number), number.toPrecision(17)];
  if (!forms.map(significant).includes(significant(text))) return new LongFraction(text);
  written.add(Math.abs(number));
  return number;
}

/** @param {number} value Whether it is too large to be exact, and no round number such as 1e18. */
const isRounded = (value) =>
  Math.abs(value) > Number.MAX_SAFE_INTEGER && significant(String(value)).length > 9 && !written.has(Math.abs(value));

/** @param {unknown} value Whether its text looks like an exact integer, but may be none. Larger ones have an exponent. */
export const looksExact = (value) => typeof value === 'number' && isRounded(value) && Math.abs(value) < 1e21;

/** @param {unknown} value */
const lost = (value) =>
  new RangeError(
    `${Number(value).toExponential()} may have lost digits; calculate with BigInt, or show it with toExponential()`,
  );

/** @type {<T>(value: T) => T} Guards a value that becomes a text. */
export function exact(value) {
  if (looksExact(value)) throw lost(value);
  return value;
}

/** @param {unknown} value Guards a division in a snippet that does not expect a BigInt. */
export function divisor(value) {
  if (typeof value !== 'bigint') return value;
  throw new RangeError(
    `${value} is a BigInt, whose division drops the fraction; write parseFloat(a) / parseFloat(b), or BigInt(a) / BigInt(b)`,
  );
}

/** @type {Set<number>} What the long fractions in the code have become. They are good for calculating. */
export const roundedLiterals = new Set();

/** @type {(given: object) => object} The arguments of a tool, without anything that JSON would change. */
export function exactArguments(given) {
  const text = JSON.stringify(given, function (key, value) {
    if (value instanceof Set) return [...value];
    if (value instanceof Map) return Object.fromEntries(value);
    if (typeof value === 'number' ? !Number.isFinite(value) : value === null && this[key] instanceof Date)
      throw new RangeError(`the argument ${key} is ${this[key]}`);
    if (typeof value === 'number' && (isRounded(value) || roundedLiterals.has(value)))
      throw new RangeError(`the argument ${key} may have lost digits; keep it as a BigInt or a string`);
    return value;
  });
  return JSON.parse(text);
}

JSON.parse = (text, reviver) => {
  if (!MAY_BE_LONG.test(text)) return parse(text, reviver);
  // This reports a mistake with its true place.
  parse(text);
  const marked = String(text).replace(STRING_OR_NUMBER, (part) =>
    part[0] === '"' || !MAY_BE_LONG.test(part) ? part : `"${MARK}${part}"`,
  );
  return parse(marked, function (key, found, context) {
    const source = typeof found === 'string' && found.startsWith(MARK) && found.slice(MARK.length);
    const value = source ? numberOf(source) : found;
    if (typeof reviver !== 'function') return value;
    return Reflect.apply(reviver, this, [key, value, source ? { source } : context]);
  });
};

JSON.stringify = (whole, replacer, space) => {
  /** @type {(this: unknown, key: string, found: unknown) => unknown} */
  function mark(key, found) {
    const value = typeof replacer === 'function' ? replacer.call(this, key, found) : found;
    return typeof value === 'bigint' || value instanceof LongFraction ? `${MARK}${value}` : exact(value);
  }
  let text = stringify(whole, mark, space);
  if (text && Array.isArray(replacer)) text = stringify(parse(text), replacer, space);
  return text?.includes(MARK) ? text.replace(MARKED, '$1') : text;
};

/** @type {(given: unknown, number: number) => number} Guards the conversion of an integer. */
function converted(given, number) {
  if (!(Math.abs(number) > Number.MAX_SAFE_INTEGER) || typeof given === 'number') return number;
  if (/^[\s+-]*([\d.]+e[+-]?\d+|Infinity)\s*$/i.test(String(given))) return number;
  if (!isRounded(number) && String(number) === String(given).trim()) return number;
  throw new RangeError(`${given} has too many digits for a Number; use BigInt(x), or round it with parseFloat(x)`);
}

/** @type {Record<string, Function>} The snippet's own `Number`, `String` and `BigInt`. */
export const conversions = {};

/** @type {(type: Function, call: (given: any[]) => unknown) => void} */
function replaceCall(type, call) {
  type.prototype.constructor = new Proxy(type, { apply: (_type, _this, given) => call(given) });
  conversions[type.name] = type.prototype.constructor;
}

replaceCall(Number, (given) => (given.length > 0 ? converted(given[0], Number(given[0])) : 0));
replaceCall(String, (given) => (given.length > 0 ? String(exact(given[0])) : ''));
replaceCall(BigInt, ([value]) => {
  if (typeof value !== 'number' || Number.isSafeInteger(value) || !Number.isInteger(value)) return BigInt(value);
  if (isRounded(value)) throw lost(value);
  // The double that is nearest to 1e30 has other digits.
  const [mantissa, exponent] = value.toExponential().split('e');
  return BigInt(mantissa.replace('.', '').padEnd(Number(exponent) + (value < 0 ? 2 : 1), '0'));
});
globalThis.parseInt = Number.parseInt = (text, radix) => converted(text, parseInt(text, radix));

for (const name of /** @type {const} */ (['toString', 'toFixed'])) {
  const format = Number.prototype[name];
  Number.prototype[name] = function (digits) {
    return format.call(exact(this), digits);
  };
}
