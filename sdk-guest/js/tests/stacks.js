import assert from 'node:assert/strict';
import { test } from 'node:test';
import { imported } from '../component/calls.js';
import { call } from '../errors.js';
import { printTrace } from '../stacks.js';
import { logs } from '../testing/state.js';

test('a long trace keeps its innermost frames', () => {
  const error = new RangeError('x'.repeat(9000));
  error.stack = `${error}\n    at first (main.js:3)${'\n    at again (main.js:7)'.repeat(900)}`;
  printTrace(error);
  const { message } = logs.pop();
  assert.match(message, /^RangeError: x+\n {4}at first \(main.js:3\)\n/);
  assert.ok(message.length < 4096);
});

test('a replay gets the frames of the author', (context) => {
  const before = Error.prepareStackTrace;
  context.after(() => {
    Error.prepareStackTrace = before;
  });
  Error.prepareStackTrace = () => '    at call (../.manes/sdk/js/errors.js:9)\n    at pay (main.ts:4)';
  const deny = () => {
    throw { payload: { tag: 'denied', val: 'manes:show-stack' } };
  };
  assert.throws(() => call(deny));
  for (const id of [7, -1]) imported('start', { params: [], result: 'u64' }, () => id)();
  const line = 'manes:stack [{"function":"pay","file":"main.ts","line":4}]\n';
  assert.deepEqual(logs.map(({ message }) => message), [line, line]);
});
