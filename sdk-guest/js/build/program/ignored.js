// Asks Git which files it ignores. Without Git or a repository, there are none.

import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';

/**
 * @param {string} main The source of the program.
 * @param {string[]} files
 * @returns {Set<string>}
 */
export function ignoredByGit(main, files) {
  if (files.length === 0) return new Set();
  const { stdout } = spawnSync('git', ['check-ignore', '-z', '--stdin'], {
    input: [main, ...files].join('\0'),
    encoding: 'utf8',
  });
  const ignored = new Set(stdout?.split('\0'));
  // If the whole project is ignored, that says nothing about a file.
  return ignored.has(main) ? new Set() : ignored;
}

/** @type {(path: string) => string[]} Returns each `.gitignore` that applies to a path. */
export function rulesFor(path) {
  const folder = dirname(resolve(path));
  const own = [join(folder, '.gitignore')].filter(existsSync);
  const isTop = folder === dirname(folder) || existsSync(join(folder, '.git'));
  return isTop ? own : [...own, ...rulesFor(folder)];
}
