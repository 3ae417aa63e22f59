// Finds the data files of a program, such as prompts. They end up in the ledger, so a file is included
// only if the code names it.

import { readdirSync, readFileSync } from 'node:fs';
import { dirname, join, sep } from 'node:path';

const TEXT = /\.(csv|html|j2|jinja|json|jsonl|md|mustache|prompt|sql|toml|tsv|txt|xml|ya?ml)$/i;
const PRIVATE =
  /^\.|^node_modules$|^manes\.toml$|secret|credential|password|service.?account|(^|api|[^a-z])(key|token|env)s?([^a-z]|$)/i;

/**
 * Returns the texts of the files by their paths. Symbolic links are not followed.
 *
 * @param {string} project
 * @param {string[]} sources The paths of the user's modules in the project.
 */
export function dataFiles(project, sources) {
  const code = sources.map((source) => readFileSync(join(project, source), 'utf8')).join('\n');
  /** @type {(pattern: RegExp) => string[]} */
  const all = (pattern) => code.match(pattern) ?? [];
  const named = new Set([
    ...all(/(?<=['"`/])[^'"`/\n]+(?=['"`/])/g),
    ...sources.flatMap((source) => dirname(source).split(sep)),
  ]);
  // A template such as `prompts/${name}.md` names all files of a folder with this ending.
  const patterns = all(/[^'"`/\n]+\/\$\{[^}]+\}\.\w+(?=`)/g).map((text) =>
    text.split(/\/\$\{[^}]+\}/),
  );

  /** @type {(folder: string) => string[]} */
  const search = (folder) =>
    readdirSync(join(project, folder), { withFileTypes: true }).flatMap((entry) => {
      const { name } = entry;
      if (PRIVATE.test(name)) return [];
      if (entry.isDirectory()) return named.has(name) ? search(join(folder, name)) : [];
      const fits = patterns.some(
        ([parent, ending]) => folder.split(sep).at(-1) === parent && name.endsWith(ending),
      );
      return entry.isFile() && TEXT.test(name) && (named.has(name) || fits)
        ? [join(folder, name)]
        : [];
    });
  return Object.fromEntries(
    search('').map((path) => [path, readFileSync(join(project, path), 'utf8')]),
  );
}
