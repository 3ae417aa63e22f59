// Node cannot run TypeScript that a program imports by a computed name, so the bundle gets the likely files.

import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { dirname, join, relative, resolve, sep } from 'node:path';

const PATHS = /(?<!from ['"])(?<=['"`])[\w./-]{0,200}\w\/?(?=['"`]|\$\{)/g;
const TYPESCRIPT = /(?<!\.(d|spec|test))\.[cm]?ts$/;

/** @type {(file: string, withFolders: boolean) => string[]} Returns the project's TypeScript files that its texts name. */
function namedBy(file, withFolders) {
  const text = readFileSync(file, 'utf8');
  const named = (text.match(PATHS) ?? []).flatMap((path) => [
    resolve(path),
    resolve(dirname(file), path),
  ]);
  if (/readdir\w*\((__|import\.meta\.)dirname/.test(text)) named.push(dirname(file));
  return named
    .filter((path) => path.startsWith(process.cwd() + sep) && existsSync(path))
    .flatMap((path) =>
      withFolders && statSync(path).isDirectory()
        ? readdirSync(path).map((name) => join(path, name))
        : path,
    )
    .filter((path) => TYPESCRIPT.test(path) && !path.includes('/node_modules/'));
}

/** @param {string} file It has such an import. Returns one line of code that offers it the files. */
export function offeredTo(file) {
  const files = new Set(namedBy(file, true));
  // A file with settings may name further ones.
  for (const one of files) for (const next of namedBy(one, false)) files.add(next);
  files.delete(file);
  return [...files]
    .map(
      (one) =>
        `__manes.bundled.set(${JSON.stringify(relative('', one))}, () => import(${JSON.stringify(one)}));`,
    )
    .join('');
}
