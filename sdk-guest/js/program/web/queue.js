// The queue of the streams. It mostly has one item or none, and then allocates nothing.

export class Queue {
  length = 0;
  /** @type {unknown} */
  first;
  /** @type {unknown[]} The items after the first are at the end of this list. */
  rest = [];

  /** @param {unknown} item */
  push(item) {
    if (this.length++) this.rest.push(item);
    else this.first = item;
  }

  peek() {
    return this.first;
  }

  shift() {
    const item = this.first;
    if (--this.length) {
      const at = this.rest.length - this.length;
      this.first = this.rest[at];
      this.rest[at] = undefined;
      if (at > this.length) this.rest = this.rest.slice(at + 1);
    } else this.first = undefined;
    return item;
  }

  /** @param {(item: unknown) => void} visit */
  forEach(visit) {
    if (this.length) visit(this.first);
    for (let at = this.rest.length - this.length + 1; at < this.rest.length; at += 1) visit(this.rest[at]);
  }
}
