// Finds the data files of a program, such as prompts. They end up in the ledger, so a file is included
// only if the manifest lists it, or if Git tracks it and the code names it.
// Paths are relative to the project, which is the current folder.

import { isUtf8 } from 'node:buffer';
import { existsSync, lstatSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { basename, dirname, join, relative, sep } from 'node:path';
import { digestOfName } from '../../program/files/omitted.js';
import { NATIVE_LINE } from '../../program/own/advice.js';
import { mayHaveSecrets, privatePathsOf } from './secrets.js';
import { storing, trackedFiles, UNTRACKED } from './tracked.js';

const TEXT = /\.(csv|html|j2|jinja|json|jsonl|md|mustache|prompt|sql|toml|tsv|txt|xml|ya?ml)$/i;
const CODE = /\.[cm]?[jt]sx?$/;
const FOREIGN = /^\.|^node_modules$|^manes\.toml$/;
const LISTS = /\b(readdir|opendir|glob(by)?)(Sync)?\b/;
/** Files that only a listing finds must not make the program too large. */
const LISTED_BYTES_MAX = 2 ** 19;
const OMITTED_MAX = 200;

/**
 * Returns the texts of the `files` by their paths, the reasons for those that are `leftOut` and for
 * `others` that the code names, what else is `omitted` from its folders, and the `inputs` on which this result depends.
 *
 * @param {string} main The source of the program.
 * @param {Record<string, string>} modules The code of the user's modules by their paths, without comments.
 */
export function dataFiles(main, modules) {
  const { named, others } = namedFiles('.', modules);
  const asks = named.length > 0 || process.env.MANES_INCLUDED;
  const tracked = asks ? trackedFiles([main]) : { has: () => false, listed: [], inputs: [] };
  const listed = tracked.listed
    .map((path) => relative('', path) || '.')
    .filter((path) => !path.startsWith('..') && !basename(path).startsWith('.env'))
    .flatMap(withEntries);
  const inputs = [...tracked.inputs, ...listed];
  /** @type {Record<string, string>} */
  const files = {};
  /** @type {Record<string, string>} */
  const leftOut = {};
  /** @type {Set<string>} The files and folders that the code names, but Git does not track. */
  const untracked = new Set();
  for (const path of new Set([...named, ...listed.filter((one) => lstatSync(one).isFile())])) {
    if (privatePathsOf(path).length > 0) leftOut[path] = 'the manifest keeps it for the host';
    else if (!tracked.has(path)) untracked.add(dirname(path) === '.' ? path : dirname(path));
    else {
      inputs.push(path);
      const bytes = readFileSync(path);
      const text = bytes.toString();
      if (mayHaveSecrets(path, text)) leftOut[path] = 'it may have secrets';
      else if (!TEXT.test(path) && !isUtf8(bytes)) leftOut[path] = 'it is no text file';
      else files[path] = text;
    }
  }
  // The name of a file in a folder may be a user's data too.
  for (const path of untracked) {
    const what = statSync(path).isFile() ? UNTRACKED : 'it has files that Git does not track';
    leftOut[path] = `${what}; get data from a tool, or ${storing(path)}`;
  }
  return { files, leftOut, others, omitted: omittedAround(files, modules), inputs };
}

/** @type {(path: string) => string[]} Returns it with everything in it. Symbolic links are not followed. */
function withEntries(path) {
  const names = lstatSync(path).isDirectory() ? readdirSync(path) : [];
  const own = names.filter((name) => !FOREIGN.test(name));
  return [path, ...own.flatMap((name) => withEntries(join(path, name)))];
}

/** @type {(path: string) => string[]} */
const foldersOf = (path) => (path === '.' ? [] : [dirname(path), ...foldersOf(dirname(path))]);

/** @type {(files: object, modules: Record<string, string>) => Record<string, number[]>} */
function omittedAround(files, modules) {
  const paths = Object.keys({ ...files, ...modules }).filter((path) => !path.startsWith('..'));
  const folders = new Set(paths.flatMap(foldersOf).filter(existsSync).sort());
  const entries = [...folders].map((folder) => {
    const lacking = readdirSync(folder, { withFileTypes: true }).filter((entry) => {
      const path = join(folder, entry.name);
      // Logs and results come and go in the top folder, and must not change the program.
      if (FOREIGN.test(entry.name) || (folder === '.' && entry.isFile())) return false;
      // A module that lists its own folder does not look for itself.
      return !(path in files || folders.has(path) || LISTS.test(modules[path] ?? ''));
    });
    return [folder, lacking.slice(0, OMITTED_MAX).map(({ name }) => digestOfName(name))];
  });
  return Object.fromEntries(entries);
}

/** @type {typeof dataFiles} An installed package gets the files of its own folder, and none of the project. */
export function packageFiles(folder, modules) {
  const inputs = namedFiles(folder, modules).named;
  const files = Object.fromEntries(inputs.map((path) => [path, readFileSync(path, 'utf8')]));
  return { files, leftOut: {}, others: {}, omitted: {}, inputs };
}

/** @type {(root: string, modules: Record<string, string>) => { named: string[], others: Record<string, string> }} Symbolic links are not followed. */
function namedFiles(root, modules) {
  const code = Object.values(modules).join('\n');
  /** @type {(pattern: RegExp) => string[]} */
  const all = (pattern) => code.match(pattern) ?? [];
  const written = new Set(all(/(?<=['"`/])[^'"`/\n]+(?=['"`/])/g));
  const named = new Set([
    ...written,
    ...Object.keys(modules).flatMap((path) => dirname(path).split(sep)),
  ]);
  // A template such as `prompts/${name}.md` names all files of a folder with this ending.
  const patterns = all(/(?<=['"`/])[^'"`/\n]+\/\$\{[^}]+\}\.\w+(?=`)/g).map((text) =>
    text.split(/\/\$\{[^}]+\}/),
  );

  /** @type {Record<string, string>} It has only names that the code has too. */
  const others = {};
  let room = LISTS.test(code) ? LISTED_BYTES_MAX : 0;
  /** @type {(folder: string) => string[]} A listing leads into a folder that the code does not name, as for `skills/NAME/SKILL.md`. */
  function listed(folder) {
    if (room <= 0 || dirname(folder) === root) return [];
    try {
      return readdirSync(folder, { withFileTypes: true })
        .filter((entry) => entry.isFile() && written.has(entry.name))
        .flatMap(({ name }) => (TEXT.test(name) && !FOREIGN.test(name) ? join(folder, name) : []))
        .filter((path) => (room -= statSync(path).size) >= 0);
    } catch {
      // It may belong to another user, such as the folder of a database.
      return [];
    }
  }
  /** @type {(folder: string) => string[]} */
  const search = (folder) =>
    readdirSync(folder, { withFileTypes: true }).flatMap((entry) => {
      const { name } = entry;
      if (FOREIGN.test(name)) return [];
      if (entry.isDirectory()) return (named.has(name) ? search : listed)(join(folder, name));
      const fits = patterns.some(
        ([parent, ending]) => basename(folder) === parent && name.endsWith(ending),
      );
      const path = join(folder, name);
      if (entry.isFile() && TEXT.test(name) && (named.has(name) || fits)) return [path];
      if (written.has(name))
        others[path] =
          `it is no text file; get its content from a tool, or from [documents]. ${NATIVE_LINE}`;
      else if (written.has(basename(folder)) && folder !== root && !CODE.test(name))
        others[folder] =
          `it gets only those text files of a folder whose paths are written in its code. ${NATIVE_LINE}`;
      return [];
    });
  return { named: search(root), others };
}
