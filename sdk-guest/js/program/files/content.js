// The synchronous functions of `node:fs` for the content of files.

import { decoded, encoded } from '../bytes.js';
import { constants } from './constants.js';
import { asInNode, fileError } from './errors.js';
import { at, drop, dropping, packed } from './folders.js';
import { Stats } from './stats.js';

/** @typedef {import('./folders.js').Path} Path */
/** @typedef {{ encoding?: BufferEncoding | null, flag?: string | number }} Settings */
/** @typedef {Settings | BufferEncoding | null} Options */
/** @typedef {{ handle: import('./folders.js').Handle, path: Path, position: number, appends: boolean }} OpenFile */

/** Each piece is one call, which has to fit into `call_kib`. */
const PIECE_BYTES = 256 << 10;
/** WASI allows no more in one blocking write to a stream. */
const APPEND_BYTES = 4096;
const { O_RDONLY, O_WRONLY, O_RDWR, O_CREAT, O_EXCL, O_TRUNC, O_APPEND, O_NOFOLLOW } = constants;

/** @type {Map<number, OpenFile>} */
const files = new Map();
let lastFd = 2;

/** @type {(options?: Options) => Settings} */
const settingsOf = (options) =>
  typeof options === 'string' ? { encoding: options } : (options ?? {});

/** @param {string | number} flags */
function bitsOf(flags) {
  if (typeof flags === 'number') return flags;
  if (!/^(rs?|wx?|a[sx]?)\+?$/.test(flags)) throw new TypeError(`the flags ${flags} are invalid`);
  const creation = { w: O_CREAT | O_TRUNC, a: O_CREAT | O_APPEND }[flags[0]] ?? 0;
  const oneWay = creation ? O_WRONLY : O_RDONLY;
  return creation | (flags.includes('+') ? O_RDWR : oneWay) | (flags.includes('x') ? O_EXCL : 0);
}

/** @type {<Result>(syscall: string, fd: number, call: (file: OpenFile) => Result) => Result} */
function on(syscall, fd, call) {
  const file = files.get(fd);
  if (!file) throw fileError('bad-descriptor', syscall, fd);
  return asInNode(syscall, file.path, () => call(file));
}

/** @type {<Result>(file: Path | number, flags: string | number, use: (fd: number) => Result) => Result} */
function opened(file, flags, use) {
  if (typeof file === 'number') return use(file);
  const fd = openSync(file, flags);
  try {
    return use(fd);
  } finally {
    closeSync(fd);
  }
}

/** @type {(path: Path, flags?: string | number) => number} */
export function openSync(path, flags) {
  const bits = bitsOf(flags ?? 'r');
  const has = (/** @type {number} */ bit) => (bits & bit) !== 0;
  const handle = at('open', path, (folder, name) =>
    folder.openAt(
      { symlinkFollow: !has(O_NOFOLLOW) },
      name,
      { create: has(O_CREAT), exclusive: has(O_EXCL), truncate: has(O_TRUNC) },
      { read: !has(O_WRONLY), write: has(O_WRONLY | O_RDWR) },
    ),
  );
  lastFd += 1;
  files.set(lastFd, { handle, path, position: 0, appends: has(O_APPEND) });
  return lastFd;
}

/** @param {number} fd */
export function closeSync(fd) {
  on('close', fd, ({ handle }) => drop(handle));
  files.delete(fd);
}

/** @type {(fd: number) => Stats} */
export const fstatSync = (fd) => on('fstat', fd, ({ handle }) => new Stats(handle.stat()));

/** @type {(fd: number) => void} */
export const fsyncSync = (fd) => on('fsync', fd, ({ handle }) => void handle.sync());

/** @type {(fd: number, size?: number) => void} */
export const ftruncateSync = (fd, size = 0) =>
  on('ftruncate', fd, ({ handle }) => void handle.setSize(Math.max(0, size)));

/** @type {(path: Path, size?: number) => void} */
export const truncateSync = (path, size) => opened(path, 'r+', (fd) => ftruncateSync(fd, size));

/**
 * Returns the part of a buffer and the position that the arguments of `read` or `write` name.
 *
 * @type {(buffer: ArrayBufferView, given: any[]) => [Buffer, number | undefined]}
 */
function rangeOf(buffer, given) {
  const [first] = given;
  const isTable = typeof first === 'object' && first !== null;
  const [offset, length, position] = isTable ? [first.offset, first.length, first.position] : given;
  const rest = encoded(buffer).subarray(offset ?? 0);
  return [
    rest.subarray(0, length ?? rest.length),
    (position ?? -1) < 0 ? undefined : Number(position),
  ];
}

/** @type {(fd: number, buffer: ArrayBufferView, ...range: unknown[]) => number} */
export function readSync(fd, buffer, ...range) {
  const [target, position] = rangeOf(buffer, range);
  return on('read', fd, (file) => {
    const start = position ?? file.position;
    let count = 0;
    while (count < target.length) {
      const [bytes] = file.handle.read(Math.min(PIECE_BYTES, target.length - count), start + count);
      if (bytes.length === 0) break;
      target.set(bytes, count);
      count += bytes.length;
    }
    if (position === undefined) file.position += count;
    return count;
  });
}

/** @type {(fd: number, data: string | ArrayBufferView, ...range: any[]) => number} */
export function writeSync(fd, data, ...range) {
  if (typeof data === 'string') return writeSync(fd, encoded(data, range[1]), 0, null, range[0]);
  const [bytes, position] = rangeOf(data, range);
  if (fd === 1 || fd === 2) process[fd === 1 ? 'stdout' : 'stderr'].write(bytes);
  else on('write', fd, (file) => (file.appends ? append(file, bytes) : put(file, bytes, position)));
  return bytes.length;
}

/** @type {(file: OpenFile, bytes: Buffer, position?: number) => void} */
function put(file, bytes, position) {
  const start = position ?? file.position;
  for (let count = 0; count < bytes.length;)
    count += file.handle.write(bytes.subarray(count, count + PIECE_BYTES), start + count);
  if (position === undefined) file.position += bytes.length;
}

/** @type {(file: OpenFile, bytes: Buffer) => void} Only a stream is safe while other instances append too. */
const append = ({ handle }, bytes) =>
  dropping(handle.appendViaStream(), (stream) => {
    for (let count = 0; count < bytes.length; count += APPEND_BYTES)
      stream.blockingWriteAndFlush(bytes.subarray(count, count + APPEND_BYTES));
  });

/** @type {(file: Path | number, options?: Options) => string | Buffer} */
export function readFileSync(file, options) {
  const { encoding, flag = 'r' } = settingsOf(options);
  if (file === 0 || file === '/dev/stdin')
    return decoded(encoded(process.stdin.read() ?? ''), encoding);
  const text = typeof file === 'number' ? undefined : packed(file);
  if (text !== undefined) return decoded(encoded(text), encoding);
  return opened(file, flag, (fd) => {
    const stats = fstatSync(fd);
    if (stats.isDirectory()) throw fileError('is-directory', 'read', file);
    const bytes = Buffer.alloc(stats.size);
    return decoded(bytes.subarray(0, readSync(fd, bytes)), encoding);
  });
}

/** @type {(file: Path | number, data: string | ArrayBufferView, options?: Options) => void} */
export function writeFileSync(file, data, options) {
  const { encoding, flag = 'w' } = settingsOf(options);
  const bytes = encoded(data, encoding);
  opened(file, flag, (fd) => writeSync(fd, bytes));
}

/** @type {typeof writeFileSync} */
export function appendFileSync(file, data, options) {
  const { encoding, flag = 'a' } = settingsOf(options);
  writeFileSync(file, data, { encoding, flag });
}

/** @type {(from: Path, to: Path, mode?: number) => void} */
export const copyFileSync = (from, to, mode = 0) =>
  writeFileSync(to, readFileSync(from), { flag: mode & constants.COPYFILE_EXCL ? 'wx' : 'w' });
