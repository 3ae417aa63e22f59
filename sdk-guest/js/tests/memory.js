import assert from 'node:assert/strict';
import { beforeEach, test } from 'node:test';
import { Agent, Conflict, emit, Reject } from '../index.js';
import { failure } from '../errors.js';
import * as memory from '../memory.js';
import { Bus, reset, run } from '../testing.js';
import { put } from '../testing/memory.js';

beforeEach(reset);

test('only successful attempts change the memory', async () => {
  const guest = new Agent({ name: 'guest', publishes: ['visit.counted'] });
  guest.on('visit.begun', async (name) => {
    const key = `agent/visits/${name}`;
    const visits = (memory.get(key)?.value ?? 0) + 1;
    memory.put(key, visits);
    await null;
    if (!name) throw new Reject('no name');
    assert.deepEqual(memory.search('agent/', String(visits)), [], 'the change is not visible yet');
    return emit('visit.counted', memory.get(key).value);
  });
  const bus = new Bus().add(guest);
  assert.deepEqual((await bus.run('visit.begun', 'Ada')).failures, []);
  assert.equal((await bus.run('visit.begun', '')).failures.length, 1);
  assert.equal((await bus.run('visit.begun', 'Ada')).events[0].data, 2);
  const [entry, ...others] = memory.scan('agents/guest/');
  assert.deepEqual([entry.key, entry.value, entry.version], ['agents/guest/visits/Ada', 2, 2]);
  assert.deepEqual([others, memory.get('agent/visits/Ada')], [[], undefined]);
});

test('entries are found by prefix and by words', () => {
  const keys = Array.from({ length: 250 }, (_, number) =>
    memory.append('shared/log/', { text: `tea ${number}` }),
  );
  assert.deepEqual(
    Array.from(memory.scan('shared/log/'), ({ key }) => key),
    keys,
  );
  const [{ entry }, ...others] = memory.search('shared/', 'cocoa 249');
  assert.deepEqual([entry.key, entry.value, others], [keys[249], { text: 'tea 249' }, []]);
  assert.equal(memory.search('shared/', 'Tea').length, 10);
});

test('a change can expect a version', () => {
  memory.put('shared/a', 1, 0);
  const check = (error) => {
    assert.ok(error instanceof Conflict && error.version === 1);
    assert.deepEqual(failure(error).val.afterMs, 0);
    return true;
  };
  assert.throws(() => memory.put('shared/a', 2, 0), check);
  memory.remove('shared/a', 1);
  memory.put('shared/a', 3, 0);
  assert.equal(memory.get('shared/a').version, 3);
});

test('a value that is not JSON stays text, and wrong arguments are explained', () => {
  put('shared/a', 'green tea');
  assert.equal(memory.get('shared/a').value, 'green tea');
  assert.throws(() => memory.get('visits'), {
    code: 'invalid',
    message: /"visits" does not begin/,
  });
  assert.throws(() => memory.put('shared/a', undefined), /the value has no JSON form: undefined/);
});

test('counters and sets', () => {
  memory.add('shared/count');
  memory.add('shared/count', -3);
  assert.equal(memory.get('shared/count').value, -2);
  assert.throws(() => memory.add('shared/count', 0.5), /must be a whole number/);
  for (const member of ['tea', 'ä/%*\n', 'tea', '7']) memory.addMember('shared/set/', member);
  assert.equal(memory.removeMember('shared/set/', 'tea'), undefined);
  assert.deepEqual(memory.members('shared/set/'), ['7', 'ä/%*\n']);
  assert.throws(() => memory.add('shared/set/ä%2F%25%2A%0A'), { code: 'invalid' });
  assert.throws(() => memory.addMember('shared/set', 'tea'), { code: 'invalid' });
  assert.throws(() => memory.addMember('shared/set/', ''), { code: 'invalid' });
});

test('users and threads have their own keys', async () => {
  const counter = new Agent({ name: 'counter', publishes: ['counted'] });
  counter.on('count', (key, { user }) => {
    memory.add(key);
    return emit('counted', { user });
  });
  for (const user of ['ada', 'bob', 'ada']) {
    const { events } = await new Bus().add(counter).run('count', 'user/n', { user, thread: 't' });
    assert.deepEqual([events[0].data, events[0].user, events[0].thread], [{ user }, user, 't']);
  }
  await run(counter, 'count', 'thread/n', { thread: 't' });
  await run(counter, 'count', 'thread/n', { user: 'ada', thread: 't' });
  assert.equal(memory.get('users/ada/n').value, 2);
  for (const key of ['users/bob/n', 'threads/-/t/n', 'threads/ada/t/n'])
    assert.equal(memory.get(key).value, 1);
  for (const key of ['user/n', 'thread/n', 'users/ada/n'])
    await assert.rejects(run(counter, 'count', key), { code: 'invalid' });
});
