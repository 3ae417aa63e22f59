// Questions to other agents. A component imports `manes:flow/tasks` only if its author uses this
// module.

import * as host from '#tasks';
import { dataOf } from './dispatch.js';
import { call, Reject } from './errors.js';
import { emit } from './index.js';
import { running } from './running.js';

/** Asks the agent that subscribes to a topic, and returns its answer. */
export const ask = (topic, question, shape) => askAll(topic, [question], shape)[0];

/** Asks several questions at the same time, and returns the answers in the same order. */
export function askAll(topic, questions, shape) {
  const outcomes = wait(start(questions.map((question) => emit(topic, question))));
  try {
    return outcomes.map((outcome) => outcome.answer(shape));
  } catch (error) {
    throw new Reject(`the task ${topic} has failed: ${error.message}`);
  }
}

/** Asks the same question on several topics, and counts the answers that agree. */
export function votes(topics, question, need, agrees, shape) {
  const tasks = start(topics.map((topic) => emit(topic, question)));
  let ended = Math.min(need, tasks.length);
  for (;;) {
    const outcomes = wait(tasks, { need: ended });
    const counted = outcomes.flatMap((outcome) => voteOf(outcome, shape));
    const yes = counted.filter(({ answer }) => agrees(answer)).length;
    const open = outcomes.filter(({ status }) => status === 'open').length;
    if (yes >= need || yes + open < need) {
      cancel(tasks);
      return { passed: yes >= need, votes: counted };
    }
    // At least so many further answers are necessary.
    ended = tasks.length - open + need - yes;
  }
}

/** Returns the first result of a task as a vote, or nothing if it has another form. */
function voteOf({ events: [event] }, shape) {
  if (!event) return [];
  try {
    return [{ agent: event.source.replace(/^agent\//, ''), answer: dataOf(event, shape) }];
  } catch {
    return [];
  }
}

/** Starts a task for each event, and returns their ids in the same order. */
export function start(events) {
  // The handler need not return an event that has become a task.
  const created = running.created();
  const started = new Set(events.map(({ topic }) => topic));
  const others = created.splice(0).filter((topic) => !started.has(topic));
  created.push(...others);
  return call(host.start, events);
}

/** Waits until `need` of the tasks have ended, and returns the outcomes of all in their order. */
export const wait = (tasks, { need = tasks.length, withinMs } = {}) =>
  call(host.wait, tasks, need, withinMs).map((outcome) => new Outcome(outcome));

/** Cancels the open ones of these tasks. */
export const cancel = (tasks) => call(host.cancel, tasks);

/** The outcome of a task. */
export class Outcome {
  constructor({ status, events = [], reason }) {
    Object.assign(this, { status, events, reason });
  }

  /** Returns the only result of the task. */
  event() {
    if (this.events.length === 1) return this.events[0];
    throw new Reject(this.#problem());
  }

  /** Returns the data of the only result. */
  answer(shape) {
    return dataOf(this.event(), shape);
  }

  #problem() {
    if (this.status === 'failed') return this.reason;
    if (this.status === 'open') return 'it has not ended';
    return this.events.length === 0
      ? 'it has ended without a result; another agent may subscribe to the answer'
      : `it has ${this.events.length} results instead of one`;
  }
}
