// Runs the top level of a program once for all events. It stops at the very job in which the entry would start, so
// the jobs and timers that the top level has left behind run in each event, and in their usual order.

import { activation } from './activation.js';
import { placeOf } from './failure.js';
import { context, runJobs, setJobsAside, stopJobs } from './jobs.js';
import { loaded, loadLate } from './libraries.js';
import { exited } from './node/process.js';
import { settings } from './settings.js';
import { needEvent, preparation } from './snapshot.js';
import { evaluate, isScript, program } from './source.js';

/** @typedef {import('./libraries.js').Library} Library */

/** A usual turn needs less new memory than this. */
const ROOM_BYTES = 4 << 20;

/** @type {(() => { entry: any }) | undefined} Continues after the prepared top level, and returns its result. */
export let resume;

/** @type {(libraries: Library[], own: object) => string | undefined} Returns the reason if it gives up. The host then drops this instance. */
export function prepare(libraries, own) {
  const { args, keep, only_load: isTrial } = settings();
  if (isTrial) return '';
  if (isScript() || args !== undefined) return `${program.source} runs as a script`;
  if (keep?.length) return 'it has `keep`';

  /** @type {string | undefined} It stays even if the program catches the exception. */
  let reason;
  /** @type {(deed: string, error?: unknown) => void} */
  function giveUp(deed, error) {
    const library = libraries.find(({ key }) => !loaded.has(key));
    const place = (error instanceof Error && placeOf(error)) || program.source;
    reason ??= `${library ? `the import of ${library.name}` : place} ${deed}`;
    stopJobs();
  }
  preparation.refuse = (deed) => {
    const error = new Error(`the top level ${deed}`);
    giveUp(deed, error);
    throw error;
  };
  Object.defineProperty(activation, 'event', {
    get: () => needEvent('uses the state of a thread or a user'),
    configurable: true,
  });
  try {
    runTopLevel(libraries, own).catch((error) => giveUp('throws an exception', error));
    runJobs();
  } catch (error) {
    giveUp('throws an exception', error);
  }
  if (exited) reason ??= `${program.source} calls process.exit`;
  if (!resume) giveUp('waits for a timer or for input', preparation.lastTimer);
  delete activation.event;
  preparation.refuse = undefined;
  if (!reason) makeRoom();
  return reason;
}

/** @type {(libraries: Library[], own: object) => Promise<void>} */
async function runTopLevel(libraries, own) {
  await loadLate(libraries);
  const link = await evaluate(own);
  const [{ current }, restoreJobs] = [context, setJobsAside()];
  resume = () => {
    for (const effect of preparation.held) effect();
    restoreJobs();
    context.current = current;
    return link;
  };
}

/**
 * The engine looks for cycles when it makes an object and its heap has grown by half. If a turn would reach that
 * point, it happens now instead. The freed buffer also lets a turn stay within the pages of the snapshot.
 */
const makeRoom = () => new Uint8Array(new ArrayBuffer(ROOM_BYTES)).subarray();
