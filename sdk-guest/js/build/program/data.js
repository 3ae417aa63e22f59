// Finds the data files of a program, such as prompts. They end up in the ledger, so a file is included
// only if the code names it. Paths are relative to the project, which is the current folder.

import { readdirSync, readFileSync } from 'node:fs';
import { basename, dirname, join, sep } from 'node:path';
import { ignoredByGit, rulesFor } from './ignored.js';
import { mayHaveSecrets, privatePathsOf } from './secrets.js';

const TEXT = /\.(csv|html|j2|jinja|json|jsonl|md|mustache|prompt|sql|toml|tsv|txt|xml|ya?ml)$/i;
const FOREIGN = /^\.|^node_modules$|^manes\.toml$/;

/**
 * Returns the texts of the `files` by their paths, the reasons for those that are `leftOut`, and the
 * `inputs` on which this result depends.
 *
 * @param {string} main The source of the program.
 * @param {Record<string, string>} modules The code of the user's modules by their paths, without comments.
 */
export function dataFiles(main, modules) {
  const named = namedFiles('.', modules);
  const ignored = ignoredByGit(main, named);
  const inputs = named.flatMap(rulesFor);
  /** @type {Record<string, string>} */
  const files = {};
  /** @type {Record<string, string>} */
  const leftOut = {};
  for (const path of named) {
    if (privatePathsOf(path).length > 0) leftOut[path] = 'the manifest keeps it for the host';
    else if (ignored.has(path)) leftOut[path] = 'Git ignores it';
    else {
      inputs.push(path);
      const text = readFileSync(path, 'utf8');
      if (mayHaveSecrets(path, text)) leftOut[path] = 'it may have secrets';
      else files[path] = text;
    }
  }
  return { files, leftOut, inputs };
}

/** @type {typeof dataFiles} An installed package gets the files of its own folder, and none of the project. */
export function packageFiles(folder, modules) {
  const inputs = namedFiles(folder, modules);
  const files = Object.fromEntries(inputs.map((path) => [path, readFileSync(path, 'utf8')]));
  return { files, leftOut: {}, inputs };
}

/** @type {(root: string, modules: Record<string, string>) => string[]} Symbolic links are not followed. */
function namedFiles(root, modules) {
  const code = Object.values(modules).join('\n');
  /** @type {(pattern: RegExp) => string[]} */
  const all = (pattern) => code.match(pattern) ?? [];
  const named = new Set([
    ...all(/(?<=['"`/])[^'"`/\n]+(?=['"`/])/g),
    ...Object.keys(modules).flatMap((path) => dirname(path).split(sep)),
  ]);
  // A template such as `prompts/${name}.md` names all files of a folder with this ending.
  const patterns = all(/(?<=['"`/])[^'"`/\n]+\/\$\{[^}]+\}\.\w+(?=`)/g).map((text) =>
    text.split(/\/\$\{[^}]+\}/),
  );

  /** @type {(folder: string) => string[]} */
  const search = (folder) =>
    readdirSync(folder, { withFileTypes: true }).flatMap((entry) => {
      const { name } = entry;
      if (FOREIGN.test(name)) return [];
      if (entry.isDirectory()) return named.has(name) ? search(join(folder, name)) : [];
      const fits = patterns.some(
        ([parent, ending]) => basename(folder) === parent && name.endsWith(ending),
      );
      return entry.isFile() && TEXT.test(name) && (named.has(name) || fits)
        ? [join(folder, name)]
        : [];
    });
  return search(root);
}
