// The form in which a person changes the arguments of a call: one field for each single value, of the type that the value has.
import { html } from './vendor/lit.js';
import { hasParts, inert, json, object } from './value.js';

/** @typedef {{path: string[], value: unknown, kind: 'text' | 'number' | 'truth' | 'any'}} Field */

const NUMBER = /^-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?$/;

/** @param {unknown} value @param {string[]} path @returns {Field[]} */
function fieldsIn(value, path) {
  if (hasParts(value)) return Object.entries(value).flatMap(([name, part]) => fieldsIn(part, [...path, name]));
  if (typeof value === 'string') return [{ path, value, kind: 'text' }];
  if (typeof value === 'boolean') return [{ path, value, kind: 'truth' }];
  return [{ path, value, kind: NUMBER.test(json(value)) ? 'number' : 'any' }];
}

/** The values that a person can change. @param {import('./approvals.js').Question} question @returns {Field[]} */
export function changeable({ about, arguments: args, changeable: isChangeable }) {
  if (!isChangeable || !hasParts(args) || Array.isArray(args)) return [];
  // A program's own question takes any answer.
  const isOwn = about.startsWith('people/') && 'question' in args && args.answer === true;
  return fieldsIn(args, []).map((field) => (isOwn && field.path.join('.') === 'answer' ? { ...field, kind: 'any' } : field));
}

/** The text of an untouched field. A browser has only one kind of line break. @param {Field} field */
const textOf = ({ kind, value }) => (kind === 'text' ? String(value).replaceAll(/\r\n?/g, '\n') : json(value));

/** @param {Field[]} fields */
export function changeFields(fields) {
  return fields.map((field) => {
    const [name, text] = [field.path.join('.'), textOf(field)];
    const control = {
      text: () => html`<textarea class="value" data-path=${name} rows="1" .value=${text}></textarea>`,
      // A field of the type `number` would round, and would change its value when the page is scrolled.
      number: () => html`<input class="value" data-path=${name} inputmode="decimal" autocomplete="off" .value=${text}>`,
      truth: () => html`<select class="value" data-path=${name}>${['true', 'false'].map((word) => html`<option ?selected=${word === text}>${word}</option>`)}</select>`,
      any: () => html`<input class="value" data-path=${name} autocomplete="off" .value=${text}>`,
    }[field.kind]();
    const kind = { text: 'a text', number: 'a number', truth: '', any: 'any JSON value, such as "a text" or 12' }[field.kind];
    return html`<label><span>${inert(name)} <small>${kind}</small></span>${control}</label>`;
  });
}

/** The JSON of a field's new value, or `undefined` if it was not edited. @param {Field} field @param {string} typed */
function edited(field, typed) {
  const text = field.kind === 'text' ? typed : typed.trim();
  if (text === textOf(field)) return undefined;
  if (field.kind === 'text') return JSON.stringify(text);
  const name = field.path.join('.');
  if (field.kind === 'number' && !NUMBER.test(text)) throw new Error(`${name} needs a number such as ${textOf(field)}.`);
  try {
    JSON.parse(text);
  } catch {
    throw new Error(`${name} needs a JSON value. Write a text in double quotes.`);
  }
  return text;
}

/**
 * The edited values of a form as the text of a JSON object, or `undefined` if there are none. The host merges objects field by
 * field, but replaces a list, so a list with an edited value is whole.
 * @param {unknown} args @param {Field[]} fields @param {HTMLFormElement} form
 */
export function changeOf(args, fields, form) {
  const controls = /** @type {NodeListOf<HTMLInputElement>} */ (form.querySelectorAll('.value'));
  const edits = new Map(fields.map((field, place) => [json(field.path), edited(field, controls[place].value)]));
  /** @param {unknown} value @param {string[]} path @param {boolean} isInList @returns {string | undefined} */
  function part(value, path, isInList) {
    if (!hasParts(value)) return edits.get(json(path));
    const isList = Array.isArray(value);
    const parts = Object.entries(value).map(([name, old]) => ({ name, old, text: part(old, [...path, name], isInList || isList) }));
    if (parts.every(({ text }) => text === undefined)) return undefined;
    const sent = parts.filter(({ text }) => isInList || isList || text !== undefined).map(({ name, old, text }) => [name, text ?? json(old)]);
    return isList ? `[${sent.map(([, text]) => text).join(',')}]` : object(sent);
  }
  return part(args, [], false);
}
