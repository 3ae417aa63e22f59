// `#folders` in a program: a file system that lasts for one activation. It begins with the data files
// of the project, an empty `/tmp` and an empty home.

import { activation, warnOnce } from '../activation.js';
import { atEnd } from '../ending.js';
import { continueFiles } from '../kept/files.js';
import { keptPrefix } from '../lending.js';
import { NATIVE_LINE } from '../own/advice.js';
import { isBuilding } from '../snapshot.js';
import { HOME, program, ROOT } from '../source.js';
import { File, Folder } from './memory.js';
import { digestOfName } from './omitted.js';

const NAMES_MAX = 3;

/** @type {Set<string>} The files of the project that the program has written. */
const written = new Set();

/** @type {(path: string) => string | undefined} */
const inProject = (path) =>
  `/${path}/`.startsWith(`${ROOT}/`) ? path.slice(ROOT.length) : undefined;

function warnAboutWritten() {
  const names =
    [...written].slice(0, NAMES_MAX).join(', ') + (written.size > NAMES_MAX ? ' and more' : '');
  warnOnce(
    `the program has written ${names}, but its files are gone after this event; ` +
      'return what must last, or let the thread keep them with `keep = ["files"]`',
  );
}

const UNNAMED = `the sandbox has only the text files whose paths are written in the code, if Git tracks them, and those in \`include\`. ${NATIVE_LINE}`;

/** @param {string} path A path that the program has looked for. Warns if the project has more there. */
function noteMissing(path, isListed = false) {
  const name = inProject(path);
  if (name === undefined || isBuilding()) return;
  const { withheld, omitted = {} } = program;
  const [, reason] =
    Object.entries(withheld).find(([other]) => `${name}/`.startsWith(`${other}/`)) ?? [];
  const isOmitted = name
    .split('/')
    .some((part, at, parts) =>
      omitted[parts.slice(0, at).join('/') || '.']?.includes?.(digestOfName(part)),
    );
  if (isListed && (!name || isOmitted || omitted[name]?.length > 0))
    warnOnce(
      `the program lists ${name || 'its project'}, but sees only a part of it, as ${UNNAMED}`,
    );
  else if (reason || isOmitted)
    warnOnce(`the program looks for ${name}, but was not given it, as ${reason ?? UNNAMED}`);
}

/** @param {string} path The build does not list the files of the top folder, and has only looked for those that the code names. */
function noteUnnamed(path) {
  const name = inProject(path) ?? '';
  if (/^[^./][^/]*$/.test(name) && !isBuilding() && !program.code.includes(name))
    warnOnce(`the program cannot open ${name}; if the project has it, note that ${UNNAMED}`);
}

/** @type {<Result>(path: string, find: () => Result, opens?: boolean) => Result} */
function explaining(path, find, opens = false) {
  try {
    return find();
  } catch (/** @type {any} */ error) {
    if (error.payload !== 'no-entry' || inProject(path) === undefined) throw error;
    noteMissing(path);
    if (opens) noteUnnamed(path);
    throw Object.assign(error, { payload: isBuilding() ? 'in-package' : 'not-given' });
  }
}

class Root extends Folder {
  /** @type {Folder['statAt']} */
  statAt(links, path) {
    return explaining(path, () => super.statAt(links, path));
  }

  /** @type {Folder['openAt']} */
  openAt(links, path, how, access) {
    const open = () => super.openAt(links, path, how, access);
    const opened = how.create ? open() : explaining(path, open, !how.directory);
    const name = inProject(path);
    if (how.directory) noteMissing(path, true);
    if (access.write && `/${path}`.startsWith(`${HOME}/`) && !isBuilding())
      warnOnce(
        `the program writes into ~/${path.slice(HOME.length).split('/')[0]}, but its home folder is gone after this event; ` +
          'write what must last into the project, and let the thread keep it with `keep = ["files"]`',
      );
    if (name && access.write && !isBuilding()) activation.hasActed = true;
    if (name && access.write && !isBuilding() && !keptPrefix('files')) {
      written.add(name);
      atEnd(warnAboutWritten);
    }
    return opened;
  }
}

const root = new Root();
let isFilled = false;

/** @type {(path: string) => Folder} Makes a folder and those around it, unless they exist. */
const folderAt = (path) =>
  path
    .split('/')
    .filter(Boolean)
    .reduce((/** @type {Folder} */ { entries }, name) => {
      if (!entries.has(name)) entries.set(name, new Folder());
      return /** @type {Folder} */ (entries.get(name));
    }, root);

[ROOT, HOME, '/tmp'].forEach(folderAt);

function fill() {
  isFilled = true;
  /** @type {(path: string) => Folder} */
  const parentOf = (path) => folderAt(`${ROOT}/${path}`.replace(/[^/]*$/, ''));
  program.sources.filter((path) => !path.startsWith('..')).forEach(parentOf);
  for (const [path, content] of continueFiles(folderAt(ROOT))) {
    const file = new File();
    file.write(content, 0);
    parentOf(path).entries.set(path.replace(/.*\//, ''), file);
  }
}

/** @returns {Array<{ handle: any, prefix: string }>} */
export function granted() {
  if (!isFilled && !isBuilding()) fill();
  return [{ handle: root, prefix: '/' }];
}
