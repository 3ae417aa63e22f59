// The order of jobs decides the order of a program's calls, and so whether recorded cases still match. These tests
// compare the SDK's promises, helpers and streams with Node's promises, esbuild's helpers and the unchanged polyfill.

import assert from 'node:assert/strict';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { test } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { runInNewContext } from 'node:vm';
import { adapters } from '../../../sdk-guest/js/build/program/adapters.js';
import { withOwnHelpers } from '../../../sdk-guest/js/build/program/helpers.js';
import { LOWERING, SDK } from '../../../sdk-guest/js/build/program/toolchain.js';
import { toolchain } from './project.js';

const esbuild = createRequire(join(toolchain(), 'package.json'))('esbuild');

/** @typedef {(pick: <Item>(...items: Item[]) => Item, note: (what: unknown) => void) => Promise<unknown>} Scene */

/** @type {(scene: Scene, isOwn: boolean, promises?: 'own') => Promise<(seed: number) => Promise<string[]>>} Each note has the number of its job. */
async function player(scene, isOwn, promises) {
  const own = `Object.assign(globalThis, require('./jobs.js'), require('./promise.js'), {
    manesAwaiting: require('./awaiting.js') });`;
  const { outputFiles } = await esbuild.build({
    stdin: {
      contents: `${isOwn || promises ? own : ''} require('web-streams-polyfill/polyfill'); globalThis.scene = ${scene};
        globalThis.later = (job) => queueMicrotask(job);`,
      resolveDir: join(SDK, 'program'),
    },
    nodePaths: [join(toolchain(), 'node_modules')],
    plugins: isOwn ? [adapters] : [],
    bundle: true,
    write: false,
  });
  const { code } = await esbuild.transform(outputFiles[0].text, LOWERING);
  if (isOwn) assert.match(code, /upon\d*\(this\._polyfill_pipeStep/);
  if (isOwn) assert.doesNotMatch(withOwnHelpers(code), /__this|__typeError\("Object expected"\)/);
  /** @type {any} */
  const world = { queueMicrotask, AbortController };
  // In esbuild's helper, the calls of `next` share these variables, and so a third call can overtake the second.
  const ordered = code.replace(/\(k(, call, wait, clear)\) => it\[k\] = \((\w+)/, '(k) => it[k] = ($2$1');
  runInNewContext(isOwn ? withOwnHelpers(code) : ordered, world);
  return async (seed) => {
    /** @type {string[]} */
    const notes = [];
    let jobs = 0;
    const count = () => (jobs += 1) < 500 && world.later(count);
    const note = (/** @type {unknown} */ what) => notes.push(`${jobs} ${JSON.stringify(what)}`);
    const pick = (/** @type {unknown[]} */ ...items) =>
      items[(seed = (seed * 48_271) % 0x7fff_ffff) % items.length];
    count();
    world.scene(pick, note).then(note, note);
    try {
      world.runJobs?.();
    } catch {
      // The polyfill can throw if a write meets a cancellation.
      note('uncaught');
      world.setJobsAside();
    }
    await setImmediate();
    if (promises) note(world.unhandled.size);
    return notes;
  };
}

/** @type {(scene: Scene, promises?: 'own') => Promise<void>} With the SDK's promises on both sides, it also counts unhandled rejections. */
async function compare(scene, promises) {
  const [own, usual] = [await player(scene, true, promises), await player(scene, false, promises)];
  for (let seed = 1; seed <= 500; seed += 1)
    assert.deepEqual(await own(seed), await usual(seed), `seed ${seed}`);
}

test('async functions and generators continue in the same jobs', () =>
  compare(async (pick, note) => {
    const failed = Promise.reject('failed');
    failed.catch(note);
    const shared = Promise.resolve().then().then();
    /** @type {() => unknown} */
    const any = () =>
      pick(
        /** @type {() => unknown} */ (() => pick(1, null, {}, failed, shared)),
        () => new (class extends Promise {})((resolve) => resolve(2)),
        // oxlint-disable-next-line unicorn/no-thenable -- Libraries have such objects.
        () => ({ then: (/** @type {Function} */ resolve) => resolve(any()) }),
        () => Promise.all([any(), shared]),
        async () => any(),
        async () => note(await any()),
      )();
    /** @type {(depth: number) => AsyncGenerator<unknown>} */
    async function* items(depth) {
      try {
        note(yield any());
        if (depth) note(yield* items(depth - 1));
        yield await any();
      } catch (error) {
        yield error;
      } finally {
        note(depth);
      }
      return any();
    }
    const generator = items(2);
    for (let step = 0; step < 9; step += 1) {
      const done = generator[pick('next', 'next', 'next', 'next', 'throw', 'return')](step).then(note, note);
      if (pick(true, false)) await pick(done, undefined);
    }
  }));

test('`yield*` reads the steps of another iterator in the same jobs', () =>
  compare(async (pick, note) => {
    const step = () => ({
      get done() {
        note('done');
        return pick(false, false, true);
      },
      get value() {
        note('value');
        if (pick(false, false, true)) throw 'unreadable';
        return 1;
      },
    });
    const next = () => pick(step(), step(), Promise.resolve(step()), 'no object');
    async function* items() {
      try {
        note(yield* { [Symbol.asyncIterator]: () => ({ next, return: next }) });
      } catch (error) {
        yield typeof error;
      }
    }
    const generator = items();
    for (let left = 4; left > 0; left -= 1) await generator[pick('next', 'next', 'return')]().then(note, note);
  }));

test('an async function rejects for a failing parameter, and returns a promise of the global class', async () => {
  const play = await player(async (_pick, note) => {
    await (async ({ missing }) => missing)().catch(({ name }) => note(name));
    globalThis.Promise = class extends Promise {};
    return (async () => {})() instanceof Promise;
  }, true);
  assert.match(String(await play(1)), /"TypeError",\d+ true$/);
});

test('streams deliver, fail and end in the same jobs', () =>
  compare(async (pick, note) => {
    const strategy = () => pick(undefined, { highWaterMark: 1 }, { highWaterMark: 9, size: () => 2 });
    const stop = new AbortController();
    let left = pick(2, 5, 11, 23, 1000, 1000);
    /** @param {unknown} what */
    function step(what) {
      note(what);
      if ((left -= 1) === 0 && pick(true, false)) throw 'failed';
      if (left === 0) stop.abort('stopped');
      return pick(undefined, Promise.resolve(), Promise.resolve().then().then());
    }
    let sent = 0;
    /** @param {ReadableStreamDefaultController} source */
    function pull(source) {
      for (let more = pick(1, 1, 6); more > 0; more -= 1) source.enqueue((sent += 1));
      if (sent > 9) source.close();
      return step(source.desiredSize);
    }
    let stream = new ReadableStream({ pull, cancel: note }, strategy());
    /** @type {TransformerTransformCallback<number, number>} */
    function transform(chunk, target) {
      for (let more = pick(0, 1, 1, 2); more > 0; more -= 1) target.enqueue(chunk);
      return step([chunk, target.desiredSize]);
    }
    for (let stages = pick(0, 1, 3); stages > 0; stages -= 1) {
      const stage = new TransformStream(pick({}, { transform, flush: () => step(0) }), strategy(), strategy());
      stream = stream.pipeThrough(stage, pick({}, { signal: stop.signal }));
      if (pick(true, false, false)) [stream] = stream.tee();
    }
    const sink = new WritableStream({ write: step, abort: note }, strategy());
    if (pick(true, false)) return stream.pipeTo(sink);
    const [reader, writer] = [stream.getReader(), sink.getWriter()];
    for (let reads = pick(1, 4, 20); reads > 0; reads -= 1) {
      const written = reader.read().then((part) => writer.write(part));
      await pick(written.catch(note), writer.ready);
    }
    return Promise.all([reader.cancel('enough'), writer[pick('close', 'abort')]()]);
  }, 'own'));

test('a generator that is left early finishes its cleanup', async () => {
  const play = await player(async () => {
    /** @type {string[]} */
    const closed = [];
    /** @type {(name: string, inner: AsyncIterable<number> | number[]) => AsyncGenerator<number>} */
    async function* items(name, inner) {
      try {
        yield* inner;
        closed.push('continued');
      } finally {
        closed.push(await Promise.resolve(name));
      }
    }
    for await (const item of items('outer', items('inner', [1, 2]))) if (item) break;
    return closed.join();
  }, true);
  assert.match(String(await play(1)), /"inner,outer"/);
});
