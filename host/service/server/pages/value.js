// Recorded values as text. Agents, tools and strangers wrote them, so they go into text nodes only: no HTML, no links,
// no pictures. Characters that hide or turn text are shown as their code points.
import { html } from './vendor/lit.js';

/** Invisible characters, except for line breaks, tabs, and the mark that makes a coloured emoji. */
const HIDDEN = /(?![\n\t]|(?<=\p{Emoji})\uFE0F)[\p{Cc}\p{Zl}\p{Zp}\p{Bidi_Control}\p{Default_Ignorable_Code_Point}]/gu;
const LINES_MAX = 9;
const LINES_SHOWN = 7;
/** Longer text is cut. The browser would need seconds to break one long line. */
const CHARS_MAX = 20_000;
const FOLD_CHARS = 8000;
/** Values below this depth are shown as one line. */
const DEPTH_MAX = 8;
const ITEMS_MAX = 20;

const codePoint = (char) => `⟨U+${char.codePointAt(0).toString(16).toUpperCase().padStart(4, '0')}⟩`;

export function inert(text) {
  return String(text).replaceAll('\r\n', '\n').replace(HIDDEN, codePoint);
}

/** Integers that JavaScript would round stay exact. */
const exact = (key, data, context) => {
  const isRounded = typeof data === 'number' && Number.isInteger(data) && !Number.isSafeInteger(data);
  return isRounded && /^-?\d+$/.test(context?.source) ? BigInt(context.source) : data;
};

/** Reads JSON of the host. */
export const exactJson = (text) => (/\d{16}/.test(text) ? JSON.parse(text, exact) : JSON.parse(text));

/** A number as the host has written it. */
class Digits {
  /** @param {string} text */
  constructor(text) { this.text = text; }
}

/** Reads JSON whose values may go back to the host, so that no number changes a digit. `json` writes them. @param {string} text */
export const literalJson = (text) => JSON.parse(text, (key, data, context) => (
  typeof data === 'number' && context && context.source !== String(data) ? new Digits(context.source) : data));

/** True for an object or a list that is not empty. @param {unknown} value @returns {value is Record<string, unknown>} */
export const hasParts = (value) => Boolean(value) && typeof value === 'object' && !(value instanceof Digits) && Object.keys(value).length > 0;

/** JSON text that keeps all digits of large numbers. @param {unknown} value @returns {string} */
export function json(value) {
  if (typeof value === 'bigint') return String(value);
  if (value instanceof Digits) return value.text;
  if (Array.isArray(value)) return `[${value.map(json).join(',')}]`;
  return value && typeof value === 'object' ? object(Object.entries(value).map(([name, field]) => [name, json(field)])) : JSON.stringify(value);
}

/** @param {string[][]} fields Names, each with the JSON text of its value. */
export const object = (fields) => `{${fields.map(([name, text]) => `${JSON.stringify(name)}:${text}`).join(',')}}`;

/** The single values in arguments, with their paths. @param {unknown} value @returns {string[][]} */
export const singleValues = (value, path = '') => (hasParts(value)
  ? Object.entries(value).flatMap(([name, field]) => singleValues(field, path ? `${path}.${name}` : name))
  : [[path, json(value)]]);

/** A message or an answer. The end of a very long one is folded. */
export function longText(text) {
  if (text.length <= FOLD_CHARS) return inert(text);
  return html`${inert(text.slice(0, FOLD_CHARS))}<details><summary>${text.length - FOLD_CHARS} more characters</summary>${inert(text.slice(FOLD_CHARS))}</details>`;
}

/** The host writes a handle as `{"@": […]}`. Text of others must not look like one. */
const withoutHandles = (key, data, context) => {
  if (!data || typeof data !== 'object') return exact(key, data, context);
  if (!('@' in data)) return data;
  return Object.fromEntries(Object.entries(data).map(([name, item]) => [name === '@' ? '"@"' : name, item]));
};

/** The value in a JSON text, or the text itself. */
export function parsed(text) {
  try {
    return /^\s*[[{"]/.test(text) ? JSON.parse(text, withoutHandles) : text;
  } catch {
    return text;
  }
}

/** A value in one line. */
export function brief(value, max = 60) {
  const text = line(value, 0);
  return text.length > max ? `${text.slice(0, max - 1)}…` : text;
}

function line(value, depth) {
  if (value === null || value === undefined) return '–';
  if (typeof value === 'string') return inert(value.slice(0, 200));
  if (typeof value !== 'object') return String(value);
  if (depth > DEPTH_MAX) return '…';
  const next = (item) => line(item, depth + 1);
  if (Array.isArray(value)) return value.length ? value.slice(0, ITEMS_MAX).map(next).join('  ') : '[]';
  if (value['@']) return handleName(value['@']);
  if ('bytes' in value && Object.keys(value).length === 2) return `${value.bytes} bytes`;
  const keys = Object.keys(value);
  const [only] = keys;
  if (keys.length === 1) return value[only] === null ? inert(only) : `${inert(only)} ${next(value[only])}`;
  return keys.slice(0, ITEMS_MAX).map((key) => `${inert(key)} ${next(value[key])}`).join('  ');
}

const handleName = ([, resource, call]) => `${resource.split('/').pop()} ${call}`;

export const handle = (parts) => html`<span class="handle" title=${parts[1]}>${handleName(parts)}</span>`;

/** A complete value. */
export function value(data, depth = 0) {
  if (data === null || data === undefined) return html`<span class="nothing">none</span>`;
  if (typeof data === 'string') return textValue(data, depth);
  if (typeof data !== 'object') return html`<span class="number">${String(data)}</span>`;
  if (depth > DEPTH_MAX) return html`<span class="text">${brief(data, CHARS_MAX)}</span>`;
  if (data['@']) return handle(data['@']);
  if (Array.isArray(data)) {
    if (!data.length) return html`<span class="nothing">empty list</span>`;
    if (data.length === 1) return value(data[0], depth + 1);
    return html`<ol class="list">${data.map((item) => html`<li>${value(item, depth + 1)}</li>`)}</ol>`;
  }
  const row = ([key, item]) => html`<div><dt class=${key === 'err' ? 'bad' : ''}>${inert(key)}</dt>
    <dd>${item === null ? '' : value(item, depth + 1)}</dd></div>`;
  return html`<dl class="fields">${Object.entries(data).map(row)}</dl>`;
}

/** True if nothing is lost when a JSON text is shown as a value. For example, a key may occur twice. */
function isComplete(text, data) {
  try {
    return JSON.stringify(data) === text;
  } catch {
    return false;
  }
}

function textValue(text, depth) {
  const data = parsed(text);
  if (typeof data === 'object') {
    const original = html`<details><summary>Original text</summary><span class="text">${inert(text.slice(0, CHARS_MAX))}</span></details>`;
    return html`${value(data, depth + 1)}${isComplete(text, data) ? '' : original}`;
  }
  if (data !== text) return textValue(data, depth);
  const cut = text.length > CHARS_MAX ? html`<span class="nothing">${text.length - CHARS_MAX} more characters</span>` : '';
  const lines = inert(text.slice(0, CHARS_MAX)).split('\n');
  if (lines.length <= LINES_MAX) return html`<span class="text">${lines.join('\n')}</span>${cut}`;
  return html`<span class="text">${lines.slice(0, LINES_SHOWN).join('\n')}</span>
    <details><summary>${lines.length - LINES_SHOWN} more lines</summary>
    <span class="text">${lines.slice(LINES_SHOWN).join('\n')}</span>${cut}</details>`;
}
