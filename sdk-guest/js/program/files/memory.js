// Files in the memory of the instance, with the methods of a descriptor in `wasi:filesystem`.

/** @type {(payload: string) => Error} */
const refusal = (payload) => Object.assign(new Error(payload), { payload });

class Resource {
  [Symbol.dispose]() {}
}

export class File extends Resource {
  type = 'regular-file';
  size = 0;
  #bytes = new Uint8Array();

  stat() {
    return { type: this.type, size: this.size };
  }

  sync() {}

  /** @param {number} size */
  setSize(size) {
    if (size > this.#bytes.length) {
      const before = this.#bytes;
      this.#bytes = new Uint8Array(Math.max(size, 2 * before.length));
      this.#bytes.set(before);
    }
    this.#bytes.fill(0, size, this.size);
    this.size = size;
  }

  /** @type {(length: number, offset: number) => [Uint8Array]} */
  read(length, offset) {
    return [this.#bytes.subarray(offset, Math.min(offset + length, this.size))];
  }

  /** @type {(bytes: Uint8Array, offset: number) => number} */
  write(bytes, offset) {
    this.setSize(Math.max(this.size, offset + bytes.length));
    this.#bytes.set(bytes, offset);
    return bytes.length;
  }

  appendViaStream() {
    const blockingWriteAndFlush = (/** @type {Uint8Array} */ bytes) => this.write(bytes, this.size);
    return Object.assign(new Resource(), { blockingWriteAndFlush });
  }
}

/** A path has neither `..` nor a slash at one of its ends, and `.` is the folder itself. */
export class Folder extends Resource {
  type = 'directory';
  /** @type {Map<string, File | Folder>} */
  entries = new Map();

  stat() {
    return { type: this.type };
  }

  /** @type {(path: string) => [entries: Folder['entries'], name: string]} */
  #placeOf(path) {
    const end = path.lastIndexOf('/');
    const parent = end < 0 ? this : this.#find(path.slice(0, end));
    if (!(parent instanceof Folder)) throw refusal('not-directory');
    return [parent.entries, path.slice(end + 1)];
  }

  /** @type {(path: string) => File | Folder} */
  #find(path) {
    const [entries, name] = this.#placeOf(path);
    const found = name === '.' ? this : entries.get(name);
    if (!found) throw refusal('no-entry');
    return found;
  }

  /** @type {(links: unknown, path: string) => object} */
  statAt(_links, path) {
    return this.#find(path).stat();
  }

  /** @type {(links: unknown, path: string, how: Record<string, boolean>, access: { write?: boolean }) => File | Folder} */
  openAt(_links, path, { create, directory, exclusive, truncate }, { write }) {
    const [entries, name] = this.#placeOf(path);
    if (exclusive && entries.has(name)) throw refusal('exist');
    if (create && name !== '.' && !entries.has(name)) entries.set(name, new File());
    const found = this.#find(path);
    if (found instanceof File ? directory : write)
      throw refusal(directory ? 'not-directory' : 'is-directory');
    if (truncate && found instanceof File) found.setSize(0);
    return found;
  }

  readDirectory() {
    const rest = [...this.entries].map(([name, { type }]) => ({ name, type }));
    return Object.assign(new Resource(), { readDirectoryEntry: () => rest.pop() });
  }

  /** @param {string} path */
  createDirectoryAt(path) {
    const [entries, name] = this.#placeOf(path);
    if (name === '.' || entries.has(name)) throw refusal('exist');
    entries.set(name, new Folder());
  }

  /** @param {string} path */
  unlinkFileAt(path) {
    if (this.#find(path) instanceof Folder) throw refusal('is-directory');
    const [entries, name] = this.#placeOf(path);
    entries.delete(name);
  }

  /** @param {string} path */
  removeDirectoryAt(path) {
    const found = this.#find(path);
    if (!(found instanceof Folder)) throw refusal('not-directory');
    if (found.entries.size > 0) throw refusal('not-empty');
    const [entries, name] = this.#placeOf(path);
    entries.delete(name);
  }

  /** @type {(from: string, folder: Folder, to: string) => void} Both paths are in this folder. */
  renameAt(from, _folder, to) {
    const moved = this.#find(from);
    if (to === from) return;
    if (from === '.' || to === '.' || to.startsWith(`${from}/`)) throw refusal('invalid');
    const [[source, oldName], [target, newName]] = [this.#placeOf(from), this.#placeOf(to)];
    if (target.has(newName))
      this[moved instanceof Folder ? 'removeDirectoryAt' : 'unlinkFileAt'](to);
    source.delete(oldName);
    target.set(newName, moved);
  }

  /** @param {string} path There are no links. */
  readlinkAt(path) {
    this.#find(path);
    throw refusal('invalid');
  }

  symlinkAt() {
    throw refusal('unsupported');
  }
}
