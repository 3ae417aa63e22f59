import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Agent, attempt, config, emit, log, optional, Retry } from '../index.js';
import { sent } from '../component/events.js';
import { matches } from '../dispatch.js';
import { logs, reset, run } from '../testing.js';

test('data that does not match the shape is rejected with the topic and the field', async () => {
  const shape = { name: String, tags: [String], address: { city: String }, age: optional(Number) };
  const agent = new Agent({ name: 'a' }).on('person.added', shape, () => {});
  const good = { name: 'Ada', tags: ['x'], address: { city: 'Oslo' }, age: null, more: 1 };
  assert.deepEqual(await run(agent, 'person.added', good), []);
  const wrong = [
    [undefined, 'name', 'name is missing'],
    [['x', 5], 'tags', 'tags[1] must be a string, not 5'],
    [{}, 'address', 'address.city is missing'],
    ['old', 'age', 'age must be a number, not "old"'],
  ];
  for (const [value, field, message] of wrong) {
    const expected = { name: 'Reject', message: `wrong data on person.added: ${message}` };
    await assert.rejects(run(agent, 'person.added', { ...good, [field]: value }), expected);
  }
  const broken = run(agent, 'person.added', new TextEncoder().encode('{'), {
    contentType: 'application/json',
  });
  await assert.rejects(broken, /the data on person.added is not JSON/);
});

test('a schema of another library checks and converts the data', async () => {
  const validate = (value) =>
    value > 0 ? { value: String(value) } : { issues: [{ message: 'too small', path: ['n'] }] };
  const agent = new Agent({ name: 'a' }).on('n', { '~standard': { version: 1, validate } }, (n) =>
    emit('got', n),
  );
  assert.equal((await run(agent, 'n', 3))[0].data, '3');
  await assert.rejects(run(agent, 'n', 0), /wrong data on n: n: too small/);
});

test('handlers can be async, and use settings, attempts and the log', async () => {
  reset();
  const agent = new Agent({ name: 'a' }).on('go.*', async (data, event) => {
    log.info('got it', { topic: event.topic });
    await null;
    return [
      emit('done', [config('greeting'), config('other', 'x'), attempt()]),
      emit('raw', new Uint8Array([1])),
    ];
  });
  const [done, raw] = await run(agent, 'go.now', 1, { config: { greeting: 'Ahoy' }, attempt: 2 });
  assert.deepEqual(done.data, ['Ahoy', 'x', 2]);
  assert.deepEqual([raw.contentType, raw.data], ['application/octet-stream', new Uint8Array([1])]);
  assert.deepEqual(logs, [{ level: 'info', message: 'got it', fields: { topic: 'go.now' } }]);
});

test('a handler that returns something else than events fails with an explanation', async () => {
  const agent = new Agent({ name: 'a' }).on('go', (value) => value);
  assert.deepEqual(await run(agent, 'go', null), []);
  for (const value of [{ text: 'x' }, 5, [null]]) {
    await assert.rejects(run(agent, 'go', value), /the handler for go returned .*; return emit/);
  }
});

test('patterns match topics as in a host', () => {
  assert.ok(matches('a.*.c', 'a.b.c') && matches('a.>', 'a.b.c') && matches('>', 'a'));
  assert.ok(!matches('a.>', 'a') && !matches('a.*', 'a.b.c') && !matches('a.b', 'a.c'));
});

test('a handler that creates an event and returns nothing is rejected, and no other', async () => {
  const pause = () => new Promise((resolve) => setTimeout(resolve));
  const agent = new Agent({ name: 'a' })
    .on('forgets', async () => {
      emit('b', 1);
      await pause();
    })
    .on('drops', () => (emit('b', 1), []))
    .on('quiet', pause);
  const topics = ['quiet', 'forgets', 'drops', 'quiet'];
  const ends = await Promise.allSettled(topics.map((topic) => run(agent, topic, {})));
  const [before, forgot, dropped, after] = ends;
  assert.equal(forgot.reason.name, 'Reject');
  assert.match(forgot.reason.message, /forgets does not return its event for b; write `return/);
  assert.deepEqual([before.value, dropped.value, after.value], [[], [], []]);
});

test('a long delay reaches the host whole, or is refused', async () => {
  const DAY = 86_400_000;
  const agent = new Agent({ name: 'a', publishes: ['due'] }).on('wait', Number, (days) =>
    emit('due', {}, { delayMs: days * DAY }),
  );
  const [draft] = await run(agent, 'wait', 45);
  assert.equal(sent(draft).delayMs, (45 * DAY) | 0);
  await assert.rejects(run(agent, 'wait', 365), /the limit is 49 days/);
  assert.throws(() => new Retry('closed', 365 * DAY), /the limit is 49 days/);
});
