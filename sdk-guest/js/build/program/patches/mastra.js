// Puts the storage of Mastra into the memory of the host.

import { dirname } from 'node:path';
import { majorVersionOf } from '../packages.js';
import { importing, ours, replaced } from './patch.js';

/** @type {import('./patch.js').Adapter} The modules of Mastra have generated names, so their content decides. */
export function mastraStorage(code, path) {
  if (
    !/^var InMemoryStore = class/m.test(code) ||
    majorVersionOf('@mastra/core', dirname(path)) < 1
  )
    return code;
  const storage = ours('mastra-storage.js');
  const lending = replaced(
    code,
    path,
    /this\.#db = new [\w.]*InMemoryDB\(\);/,
    `$& ${storage}.lendTables(this.#db);`,
  );
  return `${lending}\n${storage}.noteStore(InMemoryStore);`;
}

/** @type {import('./patch.js').Adapter} The sandbox has no SQLite. A database behind HTTP stays as it is. */
export function libSqlStore(code, path) {
  const inMemory = `if (/^file:|^:memory:/.test(config.url)) return ${ours('mastra-storage.js')}.insteadOfFile(manesStorage);`;
  return `${importing(path, 'manesStorage', '@mastra/core/storage')}
    ${replaced(code, path, /var LibSQLStore = class [^]*?constructor\(config\) \{/, `$& ${inMemory}`)}`;
}
