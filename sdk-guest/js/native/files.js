// The files that the program changes. `keep = ["files"]` stores them in the same form as the sandbox.

import fs from 'node:fs';
import { dirname, join } from 'node:path';
import { activation, warnOnce } from '../program/activation.js';
import { concealed, hasCredential } from '../program/credentials.js';
import { atEnd } from '../program/ending.js';
import { load, store } from '../program/frameworks/stored.js';
import { keptPrefix } from '../program/lending.js';
import { beforeTurn, turn } from './channel.js';
import { HOME, ROOT } from './layer/source.js';
import { wrap } from './wrap.js';

const NAMES_MAX = 3;
const CACHES = ['.cache', '.npm', 'node_modules'];
const { existsSync, lstatSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } = fs;

/** @param {fs.Stats} stats */
const stampOf = ({ size, mtimeMs, ctimeMs }) => `${size} ${mtimeMs} ${ctimeMs}`;

/** @type {(root: string, granted: string[], shown?: string) => Map<string, string>} Returns a text for each file that changes with it. */
function stampsIn(root, granted, shown = '') {
  const [stamps, folders, { dev }] = [new Map(), [''], lstatSync(root)];
  for (const folder of folders) {
    if (granted.includes(folder)) continue;
    for (const name of readdirSync(join(root, folder))) {
      const path = join(folder, name);
      if (CACHES.includes(name) || granted.includes(path)) continue;
      const stats = lstatSync(join(root, path), { throwIfNoEntry: false });
      if (stats?.isDirectory() && stats.dev === dev) folders.push(path);
      else if (stats?.isFile()) stamps.set(join(shown, path), stampOf(stats));
    }
  }
  return stamps;
}

/** @type {(file: string, ms: number) => void} */
const setTime = (file, ms) => fs.utimesSync(file, ms / 1000, ms / 1000);

/** @param {string[]} paths */
function warnOfLoss(paths) {
  if (paths.length === 0) return;
  const names =
    paths.slice(0, NAMES_MAX).join(', ') + (paths.length > NAMES_MAX ? ' and more' : '');
  warnOnce(
    `the program has written ${names}, but its files are gone after this event; ` +
      'return what must last, or let the thread keep them with `keep = ["files"]`',
  );
}

/** @param {string[]} granted The folders of the project that the host mounts. */
export function continueFiles(granted) {
  const { HOME: home = '', TMPDIR = '/tmp' } = process.env;
  // Any other home folder does not belong to this turn alone.
  const hasHome = home !== TMPDIR && existsSync(home) && readdirSync(home).length === 0;
  const stamps = () =>
    new Map([...stampsIn(ROOT, granted), ...(hasHome ? stampsIn(home, [], HOME) : [])]);
  /** @param {string} path */
  const fileAt = (path) =>
    path.startsWith(HOME) ? home + path.slice(HOME.length) : join(ROOT, path);
  const foreign = hasHome ? granted : [...granted, HOME];

  // The times of files reach prompts, so they must be the same in a process that catches up.
  const given = stamps();
  beforeTurn(() => {
    const untouched = [...stamps()].filter(([path, stamp]) => stamp === given.get(path));
    for (const [path] of untouched) setTime(fileAt(path), turn().time);
    for (const [path] of untouched) given.set(path, stampOf(lstatSync(fileAt(path))));
  });
  const prefix = keptPrefix('files');
  /** @type {Array<[path: string, base64?: string, isExecutable?: boolean, time?: number]>} */
  const stored = (prefix && load(prefix)) || [];
  const own = stored.filter(
    ([path]) =>
      !foreign.some((folder) => (folder ? path.startsWith(`${folder}/`) : !path.startsWith(HOME))),
  );
  for (const [path] of own) if (existsSync(fileAt(path))) rmSync(fileAt(path), { recursive: true });
  for (const [path, base64, isExecutable, time = turn().time] of own) {
    if (base64 === undefined) continue;
    mkdirSync(dirname(fileAt(path)), { recursive: true });
    writeFileSync(fileAt(path), base64, { encoding: 'base64', mode: isExecutable ? 0o755 : 0o644 });
    setTime(fileAt(path), time);
    if (given.has(path)) given.set(path, '');
  }
  atEnd(() => {
    const now = stamps();
    const changed = [...now.keys()].filter((path) => now.get(path) !== given.get(path));
    if (!prefix) return warnOfLoss(changed);
    const kept = [
      ...changed.map((path) => [
        path,
        contentOf(fileAt(path)),
        (lstatSync(fileAt(path)).mode & 0o100) > 0,
        Math.round(lstatSync(fileAt(path)).mtimeMs),
      ]),
      ...[...given.keys()].filter((path) => !now.has(path)).map((path) => [path]),
    ];
    if (JSON.stringify(kept) !== JSON.stringify(stored)) store(prefix, kept);
  });
  watchWrites();
}

/** @param {string} file */
function contentOf(file) {
  const data = readFileSync(file);
  // A changed log of SQLite would fail its checksums, and so lose its rows.
  if (file.endsWith('-wal') && hasCredential(data))
    throw new Error(`${file} contains a credential of \`env\`; close the database before the turn ends`);
  return concealed(data).toString('base64');
}

/** A terminal chat must not repeat a turn that has written a file. */
function watchWrites() {
  for (const name of [
    'appendFile',
    'appendFileSync',
    'createWriteStream',
    'writeFile',
    'writeFileSync',
  ]) {
    for (const module of [fs, fs.promises]) {
      wrap(module, name, (real, given) => {
        activation.hasActed = true;
        return real(...given);
      });
    }
  }
}
