// The work that continues after a program's answer.

import assert from 'node:assert/strict';
import { register } from 'node:module';
import { beforeEach, test } from 'node:test';
import { endBuild } from '../program/snapshot.js';
import { setInterval, setTimeout, timers } from '../program/timers.js';
import { logs, reset } from '../testing.js';
import { answers, http, waits } from './program/host.js';

register('./program/hooks.js', import.meta.url);
const { finishBackground } = await import('../program/background.js');
const { unwatch, watch } = await import('../program/loop.js');
endBuild();

beforeEach(() => {
  reset();
  timers.clear();
  waits.length = 0;
});

function request(then, answer = {}) {
  answers.push(answer);
  const id = http.start({});
  watch(id, () => {
    unwatch(id);
    then(http.finish(id));
  });
}

test('requests and short timers finish, also after one of them has failed', () => {
  let isSaved = false;
  setTimeout(() => assert.fail('no luck'), 1);
  request(() => setTimeout(() => request(() => (isSaved = true)), 500));
  finishBackground();
  assert.ok(isSaved);
  assert.equal(logs.length, 1);
  assert.match(logs[0].message, /after the answer has failed.*no luck/);
});

test('long timers and intervals do not delay the answer', () => {
  setTimeout(assert.fail, 5).unref();
  finishBackground();
  assert.deepEqual(logs, []);
  setInterval(assert.fail, 100);
  setTimeout(assert.fail, 30_000);
  finishBackground();
  assert.deepEqual(waits, []);
  assert.match(logs[0].message, /an interval of 100 ms ends with the event/);
});

test('endless work is cut off with a warning', () => {
  const poll = () => setTimeout(poll, 0);
  poll();
  finishBackground();
  timers.clear();
  request(assert.fail, { isSilent: true });
  finishBackground();
  assert.match(logs[0].message, /a timer of 0 ms/);
  assert.match(logs[1].message, /still open.*cancelled/);
});
