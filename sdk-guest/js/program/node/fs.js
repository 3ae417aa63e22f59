// `node:fs` on the folders of `#folders`. The forms with callbacks and promises wrap the synchronous ones.

import { constants } from '../files/constants.js';
import * as content from '../files/content.js';
import * as entries from '../files/entries.js';
import { Dirent, Stats } from '../files/stats.js';
import * as streams from '../files/streams.js';

/** @typedef {(...given: any[]) => any} Call */

/** @type {(calls: Record<string, Call>, wrap: (call: Call) => Call) => Record<string, Call>} */
const wrapped = (calls, wrap) =>
  Object.fromEntries(
    Object.entries(calls).map(([name, call]) => [name.replace(/Sync$/, ''), wrap(call)]),
  );

const { existsSync, ...synchronous } = { ...content, ...entries };

const promised = wrapped(
  synchronous,
  (call) =>
    async (...given) =>
      call(...given),
);

const withCallbacks = wrapped(promised, (call) => (...given) => {
  const done = given.pop();
  if (typeof done !== 'function') throw new TypeError('the last argument must be a callback');
  const buffer = call === promised.read || call === promised.write ? [given[1]] : [];
  call(...given).then((/** @type {unknown} */ result) => done(null, result, ...buffer), done);
});

/** @type {Call} Returns a `FileHandle`. */
async function open(path, flags) {
  const file = {
    fd: content.openSync(path, flags),
    /** @type {Call} */
    async read(buffer = {}, ...range) {
      if (!ArrayBuffer.isView(buffer))
        return file.read(buffer.buffer ?? Buffer.alloc(16384), buffer);
      return { bytesRead: content.readSync(file.fd, buffer, ...range), buffer };
    },
    /** @type {Call} */
    async write(buffer, ...range) {
      return { bytesWritten: content.writeSync(file.fd, buffer, ...range), buffer };
    },
    async close() {
      if (file.fd >= 0) content.closeSync(file.fd);
      file.fd = -1;
    },
  };
  const {
    appendFile,
    readFile,
    writeFile,
    fstat: stat,
    fsync: sync,
    ftruncate: truncate,
  } = promised;
  const methods = { appendFile, readFile, writeFile, stat, sync, datasync: sync, truncate };
  return Object.assign(
    file,
    wrapped(
      methods,
      (call) =>
        (...given) =>
          call(file.fd, ...given),
    ),
  );
}

for (const realpath of [synchronous.realpathSync, withCallbacks.realpath])
  Object.assign(realpath, { native: realpath });

export const promises = { ...promised, constants, open };

export default {
  ...synchronous,
  ...withCallbacks,
  ...streams,
  constants,
  Dirent,
  existsSync,
  promises,
  Stats,
};
