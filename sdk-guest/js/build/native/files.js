// Chooses the files of the project that a native program gets. They end up in the ledger, so secrets stay out.

import { existsSync, readdirSync, readFileSync, realpathSync, statSync } from 'node:fs';
import { basename, dirname, join, relative, sep } from 'node:path';
import { packed } from '../../native/wire.js';
import { ignoredByGit, rulesFor } from '../program/ignored.js';
import { keyIn, mayHaveSecrets, privatePathsOf } from '../program/secrets.js';

const MIB_MAX = 16;
/** Nobody misses these. For `.env`, the warning comes when the program reads one of its variables. */
const FOREIGN = /^(\.env.*|\.manes|node_modules)$/;
const GENERATED =
  /^(\.(git|hg|svn|cache|mastra|next|pnpm-store|turbo|venv|vercel|yarn)|__pycache__)$/;
const CREDENTIALS =
  /^\.(aws|dev\.vars.*|docker|gnupg|kube|netrc|npmrc|pgpass|pypirc|ssh|yarnrc.*|\w+_history)$|^\.?(secrets?|credentials)$|\.(env|jks|key|p12|pfx|tfstate)$/;
/** These often mention keys and tokens, so only the known forms of keys count in them. */
const CODE_OR_PROSE = /\.([cm]?[jt]sx?|css|html|mdx?|py)$|(^|\/)package\.json$/;
export const GRANT = 'grant its folder with `directories` in `[agent.NAME.native]`';

/** @type {(path: string, text: string) => boolean} */
const isSuspect = (path, text) =>
  CODE_OR_PROSE.test(path) ? keyIn(text) !== undefined : mayHaveSecrets(path, text);

/** @type {(path: string, main: string) => string | undefined} Says why a file or a folder stays out. */
function obstacleOf(path, main) {
  const real = relative('', realpathSync(path));
  // A grant of the folder that has the program does not make its files secrets.
  if (privatePathsOf(path).some((kept) => !privatePathsOf(dirname(main)).includes(kept)))
    return 'the manifest keeps it for the host';
  const names = [basename(path), ...real.split(sep)];
  if (names.some((name) => CREDENTIALS.test(name) || FOREIGN.test(name)))
    return 'it may have secrets';
  if (names.some((name) => GENERATED.test(name)))
    return `it belongs to a development tool; ${GRANT}`;
  if (names.includes('..') || !real || path.startsWith(real + sep) || path.split(sep).length > 32)
    return `it is a link that leaves the project or leads in a circle; ${GRANT}`;
  return undefined;
}

/** @type {(main: string, granted: string[], withheld: Record<string, string>) => { found: string[], folders: string[] }} */
function search(main, granted, withheld) {
  const [found, folders] = [/** @type {string[]} */ ([]), /** @type {string[]} */ ([])];
  // Git is asked once for each level, so that the search enters no ignored folder.
  for (let level = ['.']; level.length > 0;) {
    folders.push(...level);
    const paths = level
      .flatMap((folder) => readdirSync(folder).map((name) => join(folder, name)))
      .filter(
        (path) => !FOREIGN.test(basename(path)) && !granted.includes(path) && existsSync(path),
      );
    const obstacles = new Map(paths.map((path) => [path, obstacleOf(path, main)]));
    const ignored = ignoredByGit(
      main,
      paths.flatMap((path) => (obstacles.get(path) ? [] : realpathSync(path))),
    );
    level = [];
    for (const [path, obstacle] of obstacles) {
      if (obstacle) withheld[path] = obstacle;
      else if (ignored.has(realpathSync(path))) withheld[path] = `Git ignores it; ${GRANT}`;
      else if (statSync(path).isDirectory()) level.push(path);
      else if (statSync(path).isFile()) found.push(path);
    }
  }
  return { found, folders };
}

/** @param {string} main The source of the program. Paths are relative to the project, which is the current folder. */
export function projectFiles(main) {
  const granted = (process.env.MANES_OUTSIDE_FOLDERS ?? '')
    .split('\n')
    .filter(existsSync)
    .map((folder) => relative('', realpathSync(folder)));
  /** @type {Record<string, string>} */
  const withheld = Object.fromEntries(
    granted.map((path) => [path, `only outside code has it; ${GRANT}`]),
  );
  const { found, folders } = search(main, granted, withheld);
  /** @type {Record<string, object>} */
  const files = {};
  const inputs = [...folders, ...folders.flatMap((folder) => rulesFor(join(folder, 'file')))];
  let room = MIB_MAX * 2 ** 20;
  const sized = found.map((path) => ({ path, ...statSync(path) }));
  for (const { path, size, mode } of sized.sort((one, other) => one.size - other.size)) {
    if (size > room) {
      withheld[path] = `the project has more than ${MIB_MAX} MiB; ${GRANT}`;
      continue;
    }
    inputs.push(path);
    const bytes = readFileSync(path);
    if (isSuspect(relative('', realpathSync(path)), bytes.toString())) {
      withheld[path] = `it may have secrets; if it has none, ${GRANT}`;
      continue;
    }
    room -= size;
    files[path] = { ...packed(bytes), ...(mode & 0o100 ? { executable: true } : {}) };
  }
  return { files, folders, withheld, granted, inputs };
}
