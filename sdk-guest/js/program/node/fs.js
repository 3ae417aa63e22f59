// Reads the data files that the build has put into the program.

import { relative, resolve } from 'pathe';
import { isBuilding } from '../snapshot.js';
import { program, ROOT } from '../source.js';
import { stdin } from '../stdio.js';
import { fileURLToPath } from './url.js';

/** @typedef {string | URL} Path */
/** @typedef {BufferEncoding | { encoding?: BufferEncoding }} Options */

export const constants = { F_OK: 0, X_OK: 1, W_OK: 2, R_OK: 4 };

/** @type {(path: Path) => string} */
const keyOf = (path) =>
  relative(ROOT, resolve(ROOT, path instanceof URL ? fileURLToPath(path) : String(path)));

/** @type {(path: Path) => boolean} */
export const existsSync = (path) => Object.hasOwn(program.files, keyOf(path));

/** @param {Path} path */
export function accessSync(path) {
  if (existsSync(path)) return;
  const reason = isBuilding()
    ? 'a package cannot read its own files in the sandbox'
    : 'a program has only the text files of its project that its code names, and none with secrets';
  throw Object.assign(new Error(`ENOENT: no such file, open '${path}'; ${reason}`), {
    code: 'ENOENT',
    path,
  });
}

/** @param {Path | 0} path */
function contentOf(path) {
  if (path === 0 || path === '/dev/stdin') return stdin.read() ?? '';
  accessSync(path);
  return program.files[keyOf(path)];
}

/** @type {(path: Path | 0, options?: Options) => string | Buffer} */
export function readFileSync(path, options) {
  const content = contentOf(path);
  const encoding = typeof options === 'string' ? options : options?.encoding;
  if (!encoding) return Buffer.from(content);
  return /^utf-?8$/i.test(encoding) ? content.toString() : Buffer.from(content).toString(encoding);
}

export const promises = {
  constants,
  /** @type {(path: Path) => Promise<void>} */
  access: async (path) => accessSync(path),
  /** @type {(path: Path, options?: Options) => Promise<string | Buffer>} */
  readFile: async (path, options) => readFileSync(path, options),
};

/** @type {(path: Path, ...rest: any[]) => void} */
export function readFile(path, ...rest) {
  const done = rest.pop();
  promises.readFile(path, rest[0]).then((content) => done(null, content), done);
}
