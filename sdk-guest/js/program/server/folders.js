// `#folders` in a server. The host decides what is allowed in each folder, and keeps links inside.

import { resolve } from 'node:path';
import { getDirectories } from 'wasi:filesystem/preopens';
import { isBuilding, noteUse } from '../snapshot.js';
import { afterRequest } from './cleanup.js';

/** @type {Array<{ handle: any, prefix: string }> | undefined} The innermost come first. */
let folders;

afterRequest.add(() => {
  for (const { handle } of folders ?? []) handle[Symbol.dispose]();
  folders = undefined;
});

export function granted() {
  if (isBuilding()) {
    noteUse('files');
    return [];
  }
  folders ??= /** @type {Array<[unknown, string]>} */ (getDirectories())
    .map(([handle, path]) => ({ handle, prefix: resolve(path).replace(/\/?$/, '/') }))
    .sort((one, other) => other.prefix.length - one.prefix.length);
  return folders;
}
