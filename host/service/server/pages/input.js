// The question that a tool asks in the middle of a call: its text, its link, and the fields of its form.
import { html } from './vendor/lit.js';
import { inert, json, object } from './value.js';

/**
 * @typedef {{type?: string, title?: string, description?: string, default?: unknown, const?: unknown, format?: string, enum?: unknown[],
 *   enumNames?: string[], oneOf?: Field[], anyOf?: Field[], items?: Field}} Field
 * @typedef {{message: string, url: string | null, for_user: boolean,
 *   schema: {properties?: Record<string, Field>, required?: string[]} | null}} Input
 */

/** A server can send anything in place of a list. @template T @param {T[] | undefined} items @returns {T[]} */
const list = (items) => (Array.isArray(items) ? items : []);

/** The fields by name. One that may be null counts as its other type. @param {Input} input @returns {[string, Field][]} */
const fieldsOf = ({ schema }) => Object.entries(schema?.properties ?? {})
  .map(([name, field]) => [name, { ...list(field?.anyOf).find((kind) => kind?.type && kind.type !== 'null'), ...field }]);

/** The values that a field offers, each as JSON with its label. @param {Field} field @returns {string[][]} */
function choices(field) {
  if (field.type === 'boolean') return [['true', 'Yes'], ['false', 'No']];
  const { enum: values, enumNames, oneOf, anyOf } = field.items ?? field;
  const titled = list(oneOf ?? anyOf).filter((choice) => choice?.const !== undefined);
  return [...list(values).map((value, place) => ({ const: value, title: enumNames?.[place] })), ...titled]
    .map((choice) => [json(choice.const), plain(choice.title ?? choice.const)]);
}

/** @param {unknown} value */
const plain = (value) => (typeof value === 'string' ? value : json(value));

/** The server's text, and its link with the whole address. @param {Input} input */
export function askedInput({ message, url }) {
  return html`<blockquote>${inert(message)}</blockquote>${url && /^https?:\/\//.test(url)
    ? html`<p>Open this page of <b>${url.split('/')[2]}</b>, and then continue here:
      <a class="link" href=${url} target="_blank" rel="noopener noreferrer">${inert(url)}</a></p>` : ''}`;
}

/** @param {Input} input */
export function inputFields(input) {
  return fieldsOf(input).map(([name, field], place) => {
    const [isRequired, isList] = [list(input.schema?.required).includes(name), field.type === 'array'];
    const chosen = [field.default].flat().map(json);
    const options = choices(field).map(([value, label]) => html`<option value=${value} ?selected=${chosen.includes(value)}>${inert(label)}</option>`);
    const control = options.length
      ? html`<select name="field-${place}" ?multiple=${isList} ?required=${isRequired && !isList}>${isList ? '' : html`<option></option>`}${options}</select>`
      : html`<input name="field-${place}" type=${field.format === 'date' ? 'date' : 'text'} value=${plain(field.default ?? '')} ?required=${isRequired}>`;
    return html`<label>${inert(plain(field.title ?? name))}${isRequired ? '' : ' (optional)'} ${control}<small>${inert(plain(field.description ?? ''))}</small></label>`;
  });
}

/** The values of the form as JSON text. @param {Input} input @param {FormData} form */
export function inputValues(input, form) {
  return object(fieldsOf(input).flatMap(([name, field], place) => {
    const texts = form.getAll(`field-${place}`).map(String).filter(Boolean);
    const hasChoices = choices(field).length > 0;
    // A field that is left out gets its default, which this person has removed.
    const isNeeded = texts.length > 0 || (field.default ?? null) !== null || list(input.schema?.required).includes(name);
    if (!isNeeded) return [];
    if (hasChoices && field.type === 'array') return [[name, `[${texts}]`]];
    if (!hasChoices && [field.type ?? 'string'].flat().includes('string')) return [[name, json(texts[0] ?? '')]];
    try {
      JSON.parse(texts[0]);
    } catch {
      throw new Error(`${name} needs a value of the type ${field.type}.`);
    }
    return [[name, texts[0]]];
  }));
}
