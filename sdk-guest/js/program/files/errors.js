// The errors of `wasi:filesystem` as those of Node.

const NOT_GRANTED = 'the `directories` of the server do not allow this';

/** @type {Record<string, [code: string, text: string]>} */
const ERRORS = {
  access: ['EACCES', 'permission denied'],
  'bad-descriptor': ['EBADF', 'bad file descriptor'],
  busy: ['EBUSY', 'resource busy or locked'],
  'cross-device': ['EXDEV', 'cross-device link not permitted'],
  exist: ['EEXIST', 'file already exists'],
  'file-too-large': ['EFBIG', 'file too large'],
  'insufficient-space': ['ENOSPC', 'no space left on device'],
  invalid: ['EINVAL', 'invalid argument'],
  'is-directory': ['EISDIR', 'illegal operation on a directory'],
  loop: ['ELOOP', 'too many symbolic links encountered'],
  'name-too-long': ['ENAMETOOLONG', 'name too long'],
  'no-entry': ['ENOENT', 'no such file or directory'],
  'not-directory': ['ENOTDIR', 'not a directory'],
  'not-empty': ['ENOTEMPTY', 'directory not empty'],
  'not-permitted': ['EPERM', NOT_GRANTED],
  'read-only': ['EROFS', 'read-only file system'],
  'not-given': [
    'ENOENT',
    'no such file or directory (a program has only the text files of its project that its code names, and none with secrets)',
  ],
  'in-package': [
    'ENOENT',
    'no such file or directory (a package cannot read its own files in the sandbox)',
  ],
  outside: ['ENOENT', 'no such path in the `directories` of the server'],
};

/** @type {(reason: string, syscall: string, path: unknown) => Error} */
export function fileError(reason, syscall, path) {
  const [code, text] = ERRORS[reason] ?? ['EIO', reason];
  return Object.assign(new Error(`${code}: ${text}, ${syscall} '${path}'`), {
    code,
    syscall,
    path,
  });
}

/** @type {<Result>(syscall: string, path: unknown, call: () => Result) => Result} */
export function asInNode(syscall, path, call) {
  try {
    return call();
  } catch (/** @type {any} */ error) {
    throw error.payload ? fileError(error.payload.tag ?? error.payload, syscall, path) : error;
  }
}
