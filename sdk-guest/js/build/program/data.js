// Finds the data files of a program, such as prompts. They end up in the ledger, so a file is included
// only if the code names it. Paths are relative to the project, which is the current folder.

import { readdirSync, readFileSync } from 'node:fs';
import { basename, dirname, join, sep } from 'node:path';
import { ignoredByGit, rulesFor } from './ignored.js';
import { mayHaveSecrets, privatePathsOf } from './secrets.js';

const TEXT = /\.(csv|html|j2|jinja|json|jsonl|md|mustache|prompt|sql|toml|tsv|txt|xml|ya?ml)$/i;
const CODE = /\.[cm]?[jt]sx?$/;
const FOREIGN = /^\.|^node_modules$|^manes\.toml$/;

/**
 * Returns the texts of the `files` by their paths, the reasons for those that are `leftOut` and for
 * `others` that the code names, and the `inputs` on which this result depends.
 *
 * @param {string} main The source of the program.
 * @param {Record<string, string>} modules The code of the user's modules by their paths, without comments.
 */
export function dataFiles(main, modules) {
  const { named, others } = namedFiles('.', modules);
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
  return { files, leftOut, others, inputs };
}

/** @type {typeof dataFiles} An installed package gets the files of its own folder, and none of the project. */
export function packageFiles(folder, modules) {
  const inputs = namedFiles(folder, modules).named;
  const files = Object.fromEntries(inputs.map((path) => [path, readFileSync(path, 'utf8')]));
  return { files, leftOut: {}, others: {}, inputs };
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
  /** @type {(folder: string) => string[]} */
  const search = (folder) =>
    readdirSync(folder, { withFileTypes: true }).flatMap((entry) => {
      const { name } = entry;
      if (FOREIGN.test(name)) return [];
      if (entry.isDirectory()) return named.has(name) ? search(join(folder, name)) : [];
      const fits = patterns.some(
        ([parent, ending]) => basename(folder) === parent && name.endsWith(ending),
      );
      const path = join(folder, name);
      if (entry.isFile() && TEXT.test(name) && (named.has(name) || fits)) return [path];
      if (written.has(name))
        others[path] = 'it is no text file; get its content from a tool, or from [documents]';
      else if (written.has(basename(folder)) && folder !== root && !CODE.test(name))
        others[folder] =
          'it gets only those text files of a folder whose paths are written in its code';
      return [];
    });
  return { named: search(root), others };
}
