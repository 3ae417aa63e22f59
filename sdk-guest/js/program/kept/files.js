// `keep = ["files"]`: the files that a program has changed in its project come back in the next event of the thread.

import { load, store } from '../frameworks/stored.js';
import { atEnd } from '../ending.js';
import { Folder } from '../files/memory.js';
import { keptPrefix } from '../lending.js';
import { program } from '../source.js';

/** @type {(folder: Folder, prefix?: string) => Array<[string, Buffer]>} */
const filesIn = (folder, prefix = '') =>
  [...folder.entries].flatMap(([name, entry]) =>
    entry instanceof Folder
      ? filesIn(entry, `${prefix}${name}/`)
      : [[prefix + name, Buffer.from(entry.read(entry.size, 0)[0])]],
  );

/**
 * Returns the files with which the event begins, and keeps the changes in the project's folder at its end.
 *
 * @param {Folder} project
 * @returns {Array<[path: string, content: Uint8Array]>}
 */
export function continueFiles(project) {
  const prefix = keptPrefix('files');
  const given = new Map(
    Object.entries(program.files).map(([path, text]) => [path, Buffer.from(text)]),
  );
  if (!prefix) return [...given];
  atEnd(() => {
    const now = new Map(filesIn(project));
    const changed = [...now].filter(([path, content]) => !given.get(path)?.equals(content));
    const removed = [...given.keys()].filter((path) => !now.has(path));
    if (changed.length + removed.length + stored.length > 0)
      store(prefix, [
        ...changed.map(([path, content]) => [path, content.toString('base64')]),
        ...removed.map((path) => [path]),
      ]);
  });
  /** @type {Array<[path: string, base64?: string]>} */
  const stored = load(prefix) ?? [];
  const files = new Map(given);
  for (const [path, base64] of stored) {
    if (base64 === undefined) files.delete(path);
    else files.set(path, Buffer.from(base64, 'base64'));
  }
  return [...files];
}
