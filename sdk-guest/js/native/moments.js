// The time and the random stream of the running task. Both follow from the answers and timers that the task has
// waited for, and not from their order. So a process that catches up sees the same values as the first one.

import { createHook, executionAsyncResource } from 'node:async_hooks';
import { promiseHooks } from 'node:v8';

/**
 * @typedef {{ name: string, rank: number, draws: number, next?: () => number }} Stream `rank` counts the answers that have led to it.
 * @typedef {{ time: number, stream: Stream, readings: number }} Moment
 */

const [MOMENT, CAUSES, IS_TIMER] = [Symbol('moment'), Symbol('causes'), Symbol('timer')];

/** @type {Moment} */
const first = { time: 0, stream: { name: '', rank: 0, draws: 0 }, readings: 0 };
export let moment = first;

/** @type {(one: Moment, other?: Moment) => Moment} Returns the moment after both. */
function joined(one, other = one) {
  if (one === other) return one;
  const lead = one.stream.rank - other.stream.rank;
  const { stream } = lead > 0 || (lead === 0 && one.stream.name > other.stream.name) ? one : other;
  const later = one.time > other.time ? one : other;
  return later.stream === stream ? later : { time: later.time, stream, readings: 0 };
}

/** @param {Moment} other The running task continues after it. */
export function reach(other) {
  moment = joined(moment, other);
}

/** @type {(asked: Moment, answer: { time?: number, stream?: string }) => Moment} */
export const momentOf = (asked, { time, stream: name }) => ({
  time: Math.max(asked.time, time ?? 0),
  stream:
    name && name !== asked.stream.name
      ? { name, rank: asked.stream.rank + 1, draws: 0 }
      : asked.stream,
  readings: 0,
});

/** @param {number} ms Advances the clock of the running task. */
export function pass(ms) {
  moment = { ...moment, time: moment.time + ms };
}

/** @param {() => unknown} work Whatever it starts does not continue the running task. */
export function withoutTask(work) {
  const before = moment;
  moment = first;
  work();
  moment = before;
}

/** @param {number} time That of the turn's start. */
export function beginAt(time) {
  first.time = time;
}

/** Work that neither waits for anything outside of the process nor takes a chosen time. */
const LOCAL = /^(FILEHANDLE|FSREQ|Immediate$|Microtask$|PIPEWRAP$|TickObject$)/;
/** @type {Moment[]} */
const outer = [];

/** @param {any} resource A promise, or another source of callbacks, whose callback begins. */
function enter(resource) {
  outer.push(moment);
  moment = afterCauses(joined(moment, resource[MOMENT]), resource[CAUSES]);
}

const leave = () => void (moment = outer.pop() ?? first);

/** @param {() => unknown} awaitTurn */
function followCallbacks(awaitTurn) {
  const hook = createHook({
    init(_id, type, _trigger, /** @type {any} */ resource) {
      if (type === 'PROMISE') return;
      if (!LOCAL.test(type)) awaitTurn();
      resource[MOMENT] = moment;
      if (type === 'Timeout') resource[IS_TIMER] = true;
    },
    before() {
      const resource = /** @type {any} */ (executionAsyncResource());
      if (resource[IS_TIMER]) {
        const due = resource[MOMENT].time + Math.ceil(resource._idleTimeout);
        resource[MOMENT] = momentOf(resource[MOMENT], { time: due });
      }
      if (!(CAUSES in resource)) enter(resource);
    },
    after: () => void (CAUSES in executionAsyncResource() || leave()),
  });
  // Node would give each promise two ids and a place on a stack, and has no option against that. It still does so once the
  // program uses such hooks itself.
  const { createHook: real } = promiseHooks;
  promiseHooks.createHook = () => () => {};
  hook.enable();
  promiseHooks.createHook = real;
}

/** @param {() => unknown} awaitTurn It blocks until the turn has begun. */
export function followTasks(awaitTurn) {
  followCallbacks(awaitTurn);
  promiseHooks.createHook({
    init(/** @type {any} */ promise, parent) {
      promise[MOMENT] = moment;
      promise[CAUSES] = parent;
    },
    before: enter,
    after: leave,
    settled(/** @type {any} */ promise) {
      const [causes, settled] = [promise[CAUSES], afterCauses(moment, promise[CAUSES])];
      // The promise may be frozen.
      if (settled !== promise[MOMENT]) Reflect.set(promise, MOMENT, settled);
      if (causes) Reflect.set(promise, CAUSES, undefined);
    },
  });
  // Their results would otherwise follow only the promise that happens to settle last.
  for (const name of /** @type {const} */ (['all', 'allSettled'])) {
    /** @type {any} */ (Promise)[name] = new Proxy(Promise[name], {
      apply(combine, kind, [given]) {
        const items = given?.[Symbol.iterator] ? [...given] : given;
        return Object.assign(Reflect.apply(combine, kind, [items]), { [CAUSES]: items });
      },
    });
  }
}

/** @type {(start: Moment, causes: any) => Moment} */
const afterCauses = (start, causes) =>
  Array.isArray(causes)
    ? causes.reduce(
        (all, one) => (one instanceof Promise ? joined(all, Reflect.get(one, MOMENT)) : all),
        start,
      )
    : joined(start, causes?.[MOMENT]);
