// The streams of `node:fs`.

import { Readable, Writable } from 'node:stream';
import { closeSync, openSync, readSync, writeSync } from './content.js';

/** @typedef {import('./folders.js').Path} Path */
/** @typedef {{ encoding?: BufferEncoding, flags?: string, start?: number, end?: number, highWaterMark?: number }} Settings */
/** @typedef {(error?: Error | null) => void} Done */

/** @type {(options?: Settings | BufferEncoding) => Settings} */
const settingsOf = (options) =>
  typeof options === 'string' ? { encoding: options } : { ...options };

/** @type {(work: () => void, done: Done) => void} */
function reporting(work, done) {
  try {
    work();
  } catch (/** @type {any} */ error) {
    return done(error);
  }
  done();
}

/**
 * Returns the hooks with which a stream opens and closes its file.
 *
 * @param {{ path: Path, flags: string, fd: number }} file
 */
const lifeOf = (file) => ({
  /** @type {(this: Readable | Writable, done: Done) => void} */
  construct(done) {
    reporting(() => {
      file.fd = openSync(file.path, file.flags);
      this.emit('open', file.fd);
      this.emit('ready');
    }, done);
  },
  /** @type {(error: Error | null, done: Done) => void} */
  destroy(error, done) {
    if (file.fd >= 0) closeSync(file.fd);
    done(error);
  },
});

/** @type {(path: Path, options?: Settings | BufferEncoding) => Readable} */
export function createReadStream(path, options) {
  const {
    encoding,
    flags = 'r',
    start = 0,
    end = Infinity,
    highWaterMark = 64 << 10,
  } = settingsOf(options);
  const file = { path, flags, fd: -1, position: start };
  return new Readable({
    ...lifeOf(file),
    encoding,
    highWaterMark,
    read(size) {
      const bytes = Buffer.alloc(Math.min(size, end + 1 - file.position));
      const count = readSync(file.fd, bytes, { position: file.position });
      file.position += count;
      this.push(count > 0 ? bytes.slice(0, count) : null);
    },
  });
}

/** @type {(path: Path, options?: Settings | BufferEncoding) => Writable} */
export function createWriteStream(path, options) {
  const { encoding, flags = 'w', start = 0 } = settingsOf(options);
  const file = { path, flags, fd: -1, position: start };
  return new Writable({
    ...lifeOf(file),
    defaultEncoding: encoding,
    write: (bytes, _, done) =>
      reporting(() => {
        file.position += writeSync(file.fd, bytes, { position: file.position });
      }, done),
  });
}
