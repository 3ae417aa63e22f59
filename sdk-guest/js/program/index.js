// The exports of a component that runs a program: code that was written for Node, and not for this SDK.

import './globals.js';
import { received, sent } from '../component/events.js';
import { isFailure, Reject } from '../errors.js';
import { log } from '../index.js';
import { activation } from './activation.js';
import { lastSteps } from './ending.js';
import { failureOf, prepareStackTrace } from './failure.js';
import { inputOf } from './input.js';
import { runJobs } from './jobs.js';
import { loadEarly, loadLate } from './libraries.js';
import { hasWork, step } from './loop.js';
import process, { exited } from './node/process.js';
import { unhandled } from './promise.js';
import { reportRejections } from './rejections.js';
import { collected, draftOf } from './result.js';
import { endBuild } from './snapshot.js';
import { evaluate, isScript, program, ROOT } from './source.js';
import { stderr, stdin, stdout } from './stdio.js';

/** @typedef {import('./libraries.js').Library} Library */
/** @typedef {import('../index.js').Event} Event */

const description = { name: 'program', version: '0.1.0', summary: 'A program in JavaScript' };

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
    const result = run(start(libraries, event));
    for (const lastStep of lastSteps) lastStep();
    return [sent(draftOf(`${event.topic}.done`, result))];
  } catch (error) {
    if (error instanceof Error && !isFailure(error)) log.debug(String(error.stack));
    throw failureOf(error);
  } finally {
    stdout.flush();
    stderr.flush();
  }
}

/**
 * @param {Library[]} libraries
 * @param {Event} event
 */
async function start(libraries, event) {
  activation.event = event;
  const data = inputOf(event, program.parameter);
  if (isScript()) {
    stdin.data = typeof data === 'string' ? data : event.data;
    process.argv = ['node', `${ROOT}/${program.source}`, Buffer.from(stdin.data).toString()];
  }
  await loadLate(libraries);
  const { entry } = await evaluate();
  if (isScript()) return undefined;
  if (typeof entry === 'function') return collected(await entry(data));
  // `frameworks/graphs.js` adds this method. An agent of LangChain wraps its graph.
  const graph = entry?.handleManesEvent ? entry : entry?.graph;
  if (graph?.handleManesEvent) return graph.handleManesEvent(entry, data, event);
  throw new Reject(
    `${program.name} in ${program.source} is neither a function nor a compiled graph`,
  );
}

/**
 * Runs the event loop, and returns the result. A function has ended when it has returned, and a script
 * when nothing is left to do.
 *
 * @param {Promise<unknown>} started
 */
function run(started) {
  let outcome = /** @type {{ value?: unknown, error?: unknown } | undefined} */ (undefined);
  started.then(
    (value) => (outcome = { value }),
    (error) => (outcome = { error }),
  );
  try {
    for (runJobs(); !exited; runJobs()) {
      if (outcome && 'error' in outcome) throw outcome.error;
      reportRejections();
      if (outcome && !isScript()) return outcome.value;
      if (outcome && !hasWork()) process.exit();
      if (!step()) throw new Reject('the program waits for a promise that nothing can resolve');
      if (exited) break;
    }
  } catch (error) {
    if (!exited) throw error;
  }
  if (!exited?.code) return exited?.output;
  const reason = exited.output && `: ${exited.output}`;
  throw new Reject(`${program.source} ended with the exit code ${exited.code}${reason}`);
}
