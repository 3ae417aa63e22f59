import { Pairs } from './pairs.js';

/** @typedef {Iterable<string[]> | Record<string, string>} HeadersInit */

/** @param {string} name */
function nameOf(name) {
  if (!/^[\w!#$%&'*+.^`|~-]+$/.test(name))
    throw new TypeError(`"${name}" is not a valid name of a header`);
  return String(name).toLowerCase();
}

/** @type {(name: string, value: unknown) => string} */
function valueOf(name, value) {
  const text = String(value).trim();
  if (/[\r\n]/.test(text) || text.includes('\0'))
    throw new TypeError(`the header ${name} has an invalid value`);
  return text;
}

/** @extends {Pairs<string>} */
export class Headers extends Pairs {
  /** @type {Map<string, string[]>} */
  #values = new Map();

  /** @param {HeadersInit} [init] */
  constructor(init = []) {
    super(() => this.#sorted());
    for (const pair of Symbol.iterator in init ? init : Object.entries(init)) {
      if (pair.length !== 2) throw new TypeError('a header is a pair of a name and a value');
      this.append(pair[0], pair[1]);
    }
  }

  #sorted() {
    /** @type {Array<[string, string]>} */
    const pairs = [];
    for (const name of [...this.#values.keys()].sort()) {
      const values = this.#values.get(name) ?? [];
      for (const value of name === 'set-cookie' ? values : [values.join(', ')])
        pairs.push([name, value]);
    }
    return pairs;
  }

  /** @type {(name: string, value: string) => void} */
  append(name, value) {
    const key = nameOf(name);
    this.#values.set(key, (this.#values.get(key) ?? []).concat(valueOf(name, value)));
  }

  /** @type {(name: string, value: string) => void} */
  set(name, value) {
    this.#values.set(nameOf(name), [valueOf(name, value)]);
  }

  /** @param {string} name */
  get(name) {
    return this.#values.get(nameOf(name))?.join(', ') ?? null;
  }

  getSetCookie() {
    return this.#values.get('set-cookie')?.slice() ?? [];
  }

  /** @param {string} name */
  has(name) {
    return this.#values.has(nameOf(name));
  }

  /** @param {string} name */
  delete(name) {
    this.#values.delete(nameOf(name));
  }

  get [Symbol.toStringTag]() {
    return 'Headers';
  }
}
