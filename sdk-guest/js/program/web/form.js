import { Blob, File } from './blob.js';
import { Pairs } from './pairs.js';

/** @typedef {[name: string, value: unknown, filename?: string]} Field */

/** @type {(...field: Field) => [string, string | File]} */
function entryOf(name, value, filename) {
  if (!(value instanceof Blob)) return [String(name), String(value)];
  const isNamed = value instanceof File && filename === undefined;
  return [String(name), isNamed ? value : new File([value], filename ?? 'blob', value)];
}

/** @extends {Pairs<string | File>} */
export class FormData extends Pairs {
  /** @type {Array<[string, string | File]>} */
  #entries = [];

  constructor() {
    super(() => this.#entries);
  }

  /** @param {Field} field */
  append(...field) {
    this.#entries.push(entryOf(...field));
  }

  /** @param {Field} field */
  set(...field) {
    const index = this.#entries.findIndex(([name]) => name === field[0]);
    this.delete(field[0]);
    this.#entries.splice(index < 0 ? Infinity : index, 0, entryOf(...field));
  }

  /** @param {string} name */
  get(name) {
    return this.getAll(name)[0] ?? null;
  }

  /** @param {string} name */
  getAll(name) {
    return this.#entries.filter(([other]) => other === name).map(([, value]) => value);
  }

  /** @param {string} name */
  has(name) {
    return this.get(name) !== null;
  }

  /** @param {string} name */
  delete(name) {
    this.#entries = this.#entries.filter(([other]) => other !== name);
  }

  get [Symbol.toStringTag]() {
    return 'FormData';
  }
}

/** @type {(name: string) => string} */
const quoted = (name) => `"${name.replace(/["\r\n]/g, encodeURIComponent)}"`;

/** @param {FormData} form Returns it as `multipart/form-data`. */
export function multipart(form) {
  const boundary = `form-${crypto.randomUUID()}`;
  const parts = [...form].flatMap(([name, value]) => {
    const head = `--${boundary}\r\nContent-Disposition: form-data; name=${quoted(name)}`;
    if (typeof value === 'string')
      return [`${head}\r\n\r\n${value.replace(/\r\n?|\n/g, '\r\n')}\r\n`];
    const type = value.type || 'application/octet-stream';
    return [
      `${head}; filename=${quoted(value.name)}\r\nContent-Type: ${type}\r\n\r\n`,
      value,
      '\r\n',
    ];
  });
  return new Blob([...parts, `--${boundary}--\r\n`], {
    type: `multipart/form-data; boundary=${boundary}`,
  });
}
