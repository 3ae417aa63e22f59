// Chooses the files of the project that a native program gets. They end up in the ledger, so secrets stay out.

import { existsSync, readdirSync, readFileSync, realpathSync, statSync } from 'node:fs';
import { basename, dirname, join, relative, sep } from 'node:path';
import { packed } from '../../native/wire.js';
import { digestOfName } from '../../program/files/omitted.js';
import { keyIn, mayHaveSecrets, privatePathsOf } from '../program/secrets.js';
import { fromManifest, storing, UNTRACKED } from '../program/tracked.js';

/** @typedef {import('../program/tracked.js').Tracked} Tracked */

const MIB_MAX = 16;
const NAMED_MAX = 10;
/** Nobody misses these. For `.env`, the warning comes when the program reads one of its variables. */
const FOREIGN = /^(\.env.*|\.manes|\.git|node_modules)$/;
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
  if (names.includes('..') || !real || path.startsWith(real + sep) || path.split(sep).length > 32)
    return `it is a link that leaves the project or leads in a circle; ${GRANT}`;
  return undefined;
}

/** @type {(main: string, tracked: Tracked, granted: string[], withheld: Record<string, string>) => Record<'found' | 'folders' | 'untracked', string[]>} */
function search(main, tracked, granted, withheld) {
  /** @type {ReturnType<typeof search>} */
  const { found, folders, untracked } = { found: [], folders: ['.'], untracked: [] };
  for (const folder of folders) {
    for (const path of readdirSync(folder).map((name) => join(folder, name))) {
      if (FOREIGN.test(basename(path)) || granted.includes(path) || !existsSync(path)) continue;
      const obstacle = obstacleOf(path, main);
      if (obstacle) withheld[path] = obstacle;
      else if (!tracked.has(path)) untracked.push(path);
      else if (statSync(path).isDirectory()) folders.push(path);
      else if (statSync(path).isFile()) found.push(path);
    }
  }
  return { found, folders, untracked };
}

/** @param {string[]} untracked Names them, with the lines that make them available. */
function report(untracked) {
  const section = `[agent.${process.env.MANES_AGENT ?? 'NAME'}.native]`;
  const files = [];
  for (const path of untracked) {
    const grant = `directories = [{ host = ${JSON.stringify(fromManifest(path))}, access = "read" }]`;
    const cure = `grant data with \`${grant}\` in \`${section}\`, or ${storing(path)}`;
    if (statSync(path).isDirectory()) console.log(`${path}/ is left out, as ${UNTRACKED}; ${cure}`);
    else if (!basename(path).startsWith('.')) files.push(path);
  }
  if (files.length === 0) return;
  const more = files.length > NAMED_MAX ? ` and ${files.length - NAMED_MAX} more` : '';
  console.log(
    `leaving out ${files.slice(0, NAMED_MAX).join(', ')}${more}, as ${UNTRACKED}; ` +
      `${storing(files[0])}, and grant a folder with data in \`directories\``,
  );
}

/**
 * Paths are relative to the project, which is the current folder. `omitted` has the digests of the untracked
 * names in each folder, because a name may be a user's data too.
 *
 * @param {string} main The source of the program.
 * @param {Tracked} tracked
 */
export function projectFiles(main, tracked) {
  const granted = (process.env.MANES_OUTSIDE_FOLDERS ?? '')
    .split('\n')
    .filter(existsSync)
    .map((folder) => relative('', realpathSync(folder)));
  /** @type {Record<string, string>} */
  const withheld = Object.fromEntries(
    granted.map((path) => [path, `only outside code has it; ${GRANT}`]),
  );
  const { found, folders, untracked } = search(main, tracked, granted, withheld);
  report(untracked);
  /** @type {Record<string, number[]>} */
  const omitted = Object.create(null);
  for (const path of untracked.filter((one) => !basename(one).startsWith('.')))
    (omitted[dirname(path)] ??= []).push(digestOfName(basename(path)));
  /** @type {Record<string, object>} */
  const files = {};
  const inputs = [...folders, ...tracked.inputs];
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
  return { files, folders, withheld, omitted, granted, inputs };
}
