/**
 * The ways to iterate over `Headers` and `FormData`.
 *
 * @template Value
 */
export class Pairs {
  #list;

  /** @param {() => Array<[string, Value]>} list Returns the current names and values. */
  constructor(list) {
    this.#list = list;
  }

  entries() {
    return this.#list().values();
  }

  *keys() {
    for (const [name] of this.#list()) yield name;
  }

  *values() {
    for (const [, value] of this.#list()) yield value;
  }

  /**
   * @param {(value: Value, name: string, all: this) => void} visit
   * @param {unknown} [receiver]
   */
  forEach(visit, receiver) {
    for (const [name, value] of this.#list()) visit.call(receiver, value, name, this);
  }

  [Symbol.for('nodejs.util.inspect.custom')]() {
    return Object.fromEntries(this.#list());
  }

  [Symbol.iterator]() {
    return this.entries();
  }
}
