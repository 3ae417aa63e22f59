// What `stat` and `readdir` return. WASI has no permissions, no owners and no time of creation.

/** @typedef {{ seconds: number, nanoseconds: number } | null} Time */

/** @type {Record<string, number>} */
const MODES = { directory: 0o40755, 'regular-file': 0o100644, 'symbolic-link': 0o120777 };

/** @type {(time?: Time) => number} */
const msOf = (time) => (time ? time.seconds * 1000 + time.nanoseconds / 1e6 : 0);

class Entry {
  #type;

  /** @param {string} type */
  constructor(type) {
    this.#type = type;
  }

  isFile = () => this.#type === 'regular-file';
  isDirectory = () => this.#type === 'directory';
  isSymbolicLink = () => this.#type === 'symbolic-link';
  isBlockDevice = () => this.#type === 'block-device';
  isCharacterDevice = () => this.#type === 'character-device';
  isFIFO = () => this.#type === 'fifo';
  isSocket = () => this.#type === 'socket';
}

export class Dirent extends Entry {
  /**
   * @param {{ type: string, name: string }} entry
   * @param {string} parentPath
   */
  constructor({ type, name }, parentPath) {
    super(type);
    this.name = name;
    this.parentPath = parentPath;
  }
}

export class Stats extends Entry {
  /** @param {{ type: string, size?: number, linkCount?: number, [time: `${string}Timestamp`]: Time }} stat */
  constructor(stat) {
    super(stat.type);
    this.mode = MODES[stat.type] ?? 0o644;
    this.size = stat.size ?? 0;
    this.nlink = stat.linkCount ?? 1;
    this.atimeMs = msOf(stat.dataAccessTimestamp);
    this.mtimeMs = msOf(stat.dataModificationTimestamp);
    this.ctimeMs = msOf(stat.statusChangeTimestamp);
    this.birthtimeMs = this.ctimeMs;
    this.atime = new Date(this.atimeMs);
    this.mtime = new Date(this.mtimeMs);
    this.ctime = new Date(this.ctimeMs);
    this.birthtime = new Date(this.birthtimeMs);
  }
}
