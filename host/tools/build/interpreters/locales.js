// The engine has no data about locales and time zones, and ignores the arguments that name them.
// These methods give the results of en-US in UTC, and throw for everything else.

import { exact } from './numbers.js';

/** @typedef {Record<string, any>} Options */

/** @type {(locales: unknown, options: Options, known: string[], advice: string) => void} */
function check(locales, options, known, advice) {
  const locale = Array.isArray(locales) ? locales[0] : locales;
  if (locale !== undefined && !/^(en|en-US|default)$/i.test(String(locale)))
    throw new RangeError(`a snippet has only the locale en-US, not ${locale}; ${advice}`);
  for (const name in options) {
    if (options[name] !== undefined && !known.includes(name))
      throw new RangeError(`a snippet does not support the option ${name}; ${advice}`);
  }
}

/** @param {unknown} zone */
export function checkZone(zone = 'UTC') {
  if (!/^(Etc\/)?(UTC|GMT)$/i.test(String(zone)))
    throw new RangeError(`a snippet has no time zone ${zone}, only UTC; add the offset for that date yourself`);
}

/** @type {(type: { prototype: object }, name: string, value: (this: any, ...given: any[]) => unknown) => void} */
function replace({ prototype }, name, value) {
  Object.defineProperty(prototype, name, { value, configurable: true, writable: true });
}

/** @param {Date} date */
const day = (date) => `${date.getUTCMonth() + 1}/${date.getUTCDate()}/${date.getUTCFullYear()}`;
/** @param {Date} date */
const time = (date) =>
  `${date.getUTCHours() % 12 || 12}${date.toISOString().slice(-11, -5)} ${date.getUTCHours() < 12 ? 'AM' : 'PM'}`;

const DATE_FORMATS = { toLocaleString: [day, time], toLocaleDateString: [day], toLocaleTimeString: [time] };
for (const [name, parts] of Object.entries(DATE_FORMATS)) {
  replace(Date, name, function (locales, options = {}) {
    checkZone(options.timeZone);
    check(locales, options, ['timeZone'], 'use toISOString(), toUTCString() or getUTCDay()');
    return Number.isNaN(this.getTime()) ? 'Invalid Date' : parts.map((part) => part(this)).join(', ');
  });
}

/** @type {(this: number | bigint, locales: unknown, options?: Options) => string} */
function formatNumber(locales, options = {}) {
  check(locales, options, ['minimumFractionDigits', 'maximumFractionDigits'], 'use toFixed()');
  const { minimumFractionDigits: least = 0, maximumFractionDigits: most = Math.max(least, 3) } = options;
  if (!(least >= 0 && least <= most)) throw new RangeError('the number of fraction digits is out of range');
  const text = `${exact(this)}`;
  if (text.includes('e+')) throw new RangeError(`${text} may have lost digits; calculate with BigInt`);
  const parts = /(\d+)\.?(\d*)(?:e-(\d+))?/.exec(text);
  if (!parts) return text.replace('Infinity', '∞');
  // Unlike `toFixed`, this rounds the decimal digits, so 1.005 becomes 1.01.
  const unit = 10n ** BigInt(parts[2].length + Number(parts[3] ?? 0));
  const digits = `${(BigInt(parts[1] + parts[2]) * 10n ** BigInt(most) + unit / 2n) / unit}`.padStart(most + 1, '0');
  const point = digits.length - most;
  const whole = digits.slice(0, point).replace(/\B(?=(\d{3})+$)/g, ',');
  const fraction = digits.slice(point).replace(/0+$/, '').padEnd(least, '0');
  return `${this < 0 ? '-' : ''}${whole}${fraction && '.'}${fraction}`;
}
replace(Number, 'toLocaleString', formatNumber);
replace(BigInt, 'toLocaleString', formatNumber);

for (const type of [Array, Object.getPrototypeOf(Uint8Array)]) {
  replace(type, 'toLocaleString', function (...given) {
    return [...this].map((item) => item?.toLocaleString(...given)).join();
  });
}

for (const form of ['LowerCase', 'UpperCase']) {
  replace(String, `toLocale${form}`, function (locales) {
    // Only these languages have rules of their own.
    if (/^(az|el|hy|lt|tr)\b/i.test(String(locales))) check(locales, {}, [], `use to${form}()`);
    return this[`to${form}`]();
  });
}

/** These have the order of Unicode's collation. */
const CHARACTERS = '\t\n\r _-–—,;:!?.\'‘’"“”„«»()[]{}@*/\\&#%`^+<=>|~$£€0123456789abcdefghiıjklmnopqrstuvwxyz';
const ACCENTS = '\u0301\u0300\u0306\u0302\u030c\u030a\u0308\u030b\u0303\u0307\u0327\u0328\u0304';
/** @type {Record<string, string>} These sort like letters with an accent. */
const VARIANTS = { ß: 'ss', æ: 'ae', œ: 'oe', ø: 'o', ł: 'l', đ: 'd', ð: 'd', ħ: 'h', ς: 'σ' };
/** @type {Record<string, number[]>} The keys that each `sensitivity` compares. */
const LEVELS = { base: [0], accent: [0, 1], case: [0, 2], variant: [0, 1, 2] };
const COMPARE = 'compare with < and >, which order by character code';
const KEYS_MAX = 50_000;
/** @type {Map<string, string[]>} Sorting compares each text many times. */
const keys = new Map();

/** @type {(order: string, character: string) => string} Other characters come last, in the order of their codes. */
const rank = (order, character) =>
  order.includes(character) ? String.fromCharCode(order.indexOf(character) + 1) : `\xff${character}`;

/** @type {(text: string, numeric: boolean) => string[]} Returns the keys of the letters, the accents and the case. */
function sortKeys(text, numeric) {
  const known = !numeric && keys.get(text);
  if (known) return known;
  let [letters, accents, cases] = ['', '', ''];
  const padded = numeric ? text.replace(/\d+/g, (digits) => digits.padStart(64, '0')) : text;
  for (const character of padded.normalize('NFKD').replace(/и\u0306/gi, (letter) => letter.normalize())) {
    const lower = character.toLowerCase();
    if (lower >= '\u0300' && lower <= '\u036f') {
      accents += rank(ACCENTS, lower);
      continue;
    }
    for (const letter of VARIANTS[lower] ?? lower) {
      letters += rank(CHARACTERS, letter);
      accents += lower in VARIANTS ? `\0${lower}` : '\0';
      cases += lower === character ? 'a' : 'b';
    }
  }
  if (!numeric && keys.size < KEYS_MAX) keys.set(text, [letters, accents, cases]);
  return [letters, accents, cases];
}

replace(String, 'localeCompare', function (other, locales, options) {
  if (locales || options) check(locales, options, ['sensitivity', 'numeric'], COMPARE);
  const first = sortKeys(`${this}`, options?.numeric);
  const second = sortKeys(`${other}`, options?.numeric);
  for (const level of LEVELS[options?.sensitivity] ?? LEVELS.variant) {
    if (first[level] !== second[level]) return first[level] < second[level] ? -1 : 1;
  }
  return 0;
});
