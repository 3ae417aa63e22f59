// The exports of a component that runs a program: code that was written for Node, and not for this SDK.

import './globals.js';
import { received, sent } from '../component/events.js';
import { isFailure, Reject } from '../errors.js';
import { hasStored } from './frameworks/stored.js';
import { log } from '../index.js';
import { printTrace } from '../stacks.js';
import { activation } from './activation.js';
import { finishBackground } from './background.js';
import { lastSteps } from './ending.js';
import { answer, entryOf, tryLoading } from './entry.js';
import { failureOf, prepareStackTrace } from './failure.js';
import { runJobs, withOwnJobs } from './jobs.js';
import { loadIds } from './kept/ids.js';
import { loadEarly, loadLate } from './libraries.js';
import { hasWork, step } from './loop.js';
import process, { exited } from './node/process.js';
import * as own from './own/index.js';
import { warnOfIdleRules } from './own/names.js';
import { prepare, resume } from './preparation.js';
import { unhandled } from './promise.js';
import { reportRejections } from './rejections.js';
import { draftOf } from './result.js';
import { beginScript, reviewScript } from './script.js';
import { settings } from './settings.js';
import { endBuild } from './snapshot.js';
import { evaluate, isScript, program } from './source.js';
import { stderr, stdout } from './stdio.js';
import { warnOfLostTurns } from './unfinished.js';

/** @typedef {import('./libraries.js').Library} Library */
/** @typedef {import('../index.js').Event} Event */

const description = { name: 'program', version: '0.1.0', summary: 'A program in JavaScript' };

/** @type {object | undefined} */
let scriptExports;

/** @param {Library[]} libraries */
export function exportProgram(libraries) {
  Object.assign(Error, { prepareStackTrace, stackTraceLimit: 30 });
  loadEarly(libraries);
  unhandled.clear();
  endBuild();
  return {
    program: {
      /** @param {string} text */
      load(text) {
        Object.assign(program, JSON.parse(text));
      },
    },
    start: {
      prepare() {
        const reason = prepare(libraries, own);
        if (reason !== undefined) throw reason;
      },
    },
    handler: {
      describe: () => ({ ...description, subscribes: [], publishes: [], needs: [], labels: [] }),
      handle: (/** @type {any} */ event) => handle(libraries, received(event)),
    },
  };
}

/**
 * @param {Library[]} libraries
 * @param {Event} event
 */
function handle(libraries, event) {
  try {
    activation.event = event;
    const prints = isScript() || settings().args !== undefined;
    loadIds();
    if (prints) beginScript(event);
    if (settings().only_load) {
      run(
        loadLate(libraries).then(() => tryLoading(own)),
        false,
      );
      return [];
    }
    const result = run(start(libraries, event, prints), prints);
    const draft = draftOf(`${event.topic}.done`, result);
    finishBackground();
    withOwnJobs(runLastSteps);
    if (prints) reviewScript(event, result, scriptExports, hasStored());
    warnOfLostTurns();
    warnOfIdleRules();
    const { extensions = {} } = activation;
    return [sent({ ...draft, extensions })];
  } catch (error) {
    if (error instanceof Error && !isFailure(error)) printTrace(error);
    throw failureOf(error);
  } finally {
    stdout.flush();
    stderr.flush();
  }
}

/**
 * @param {Library[]} libraries
 * @param {Event} event
 * @param {boolean} prints Whether it runs as a script.
 */
async function start(libraries, event, prints) {
  // The rest must run as a job, or `process.exit` in a factory would not stop the other jobs.
  await (resume ? undefined : loadLate(libraries));
  const { entry: root } = resume ? resume() : await evaluate(own);
  if (isScript()) return void (scriptExports = root);
  const entry = await entryOf(root);
  if (!prints) return answer(entry, event);
  if (typeof entry === 'function') return entry();
  throw new Reject(
    `${program.name} in ${program.source} is no function, so it cannot run with \`args\``,
  );
}

function runLastSteps() {
  /** @type {unknown[]} */
  const errors = [];
  for (const lastStep of lastSteps) {
    Promise.resolve(lastStep()).catch((error) => errors.push(error));
    runJobs();
    if (errors.length > 0) throw errors[0];
  }
}

/**
 * Runs the event loop, and returns the result. A function has ended when it has returned, and a script
 * when nothing is left to do.
 *
 * @param {Promise<unknown>} started
 * @param {boolean} prints Whether it runs as a script.
 */
function run(started, prints) {
  let outcome = /** @type {{ value?: unknown, error?: unknown } | undefined} */ (undefined);
  started.then(
    (value) => (outcome = { value }),
    (error) => (outcome = { error }),
  );
  try {
    for (runJobs(); !exited; runJobs()) {
      if (outcome && 'error' in outcome) throw outcome.error;
      reportRejections();
      if (outcome && !prints) return outcome.value;
      if (outcome && !hasWork()) process.exit();
      if (!step()) throw new Reject('the program waits for a promise that nothing can resolve');
      if (exited) break;
    }
  } catch (error) {
    if (!exited) throw error;
  }
  if (!exited?.code && !prints)
    log.warn('the program has called process.exit before it had an answer, so the result is empty');
  if (!exited?.code) return exited?.output;
  const reason = exited.output && `: ${exited.output}`;
  throw new Reject(`${program.source} ended with the exit code ${exited.code}${reason}`);
}
