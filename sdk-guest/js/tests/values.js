import assert from 'node:assert/strict';
import { test } from 'node:test';
import { exported, imported } from '../component/calls.js';
import { mock, reset } from '../testing.js';
import { mocked } from '../testing/state.js';

const item = { record: { name: 'string', count: 'u32', note: { option: 'string' } } };
const target = { variant: { none: null, account: 'u64' } };

test('a wrong argument is a TypeError with its place', () => {
  const wrong = [
    [{ enum: ['eur', 'usd'] }, 'yen', '(x) must be one of "eur" "usd", not "yen"'],
    ['f64', '5', '(x) must be a number, not "5"'],
    ['string', undefined, '(x) is missing'],
    ['bool', null, '(x) must be a boolean, not null'],
    ['char', 'ab', '(x) must be one character, not "ab"'],
    ['u8', 256, '(x) must be from 0 to 255, not 256'],
    ['u64', -1, '(x) must be from 0 to 9007199254740991, not -1'],
    ['u64', 2 ** 53, '(x) must be from 0 to 9007199254740991, not 9007199254740992'],
    ['s8', -129, '(x) must be from -128 to 127, not -129'],
    ['s64', 5n, '(x) must be a whole number, not 5n'],
    [{ list: 'u64' }, [1, 1.5], '(x[1]) must be a whole number, not 1.5'],
    [{ list: 'u64' }, 'text', '(x) must be a list, not "text"'],
    [{ tuple: ['u8', 'u8'] }, [1], '(x) must be a list with 2 items, not [1]'],
    [{ list: item }, [{ name: 'a' }], '(x[0].count) is missing'],
    [item, 'text', '(x) must be an object, not "text"'],
    [target, { tag: 'all' }, '(x.tag) must be one of "none" "account", not "all"'],
    [target, { tag: 'account' }, '(x.val) is missing'],
    [{ resource: 'Basket' }, 5, '(x) must be an object, not 5'],
  ];
  for (const [type, value, message] of wrong) {
    const call = imported('f', { params: [['x', type]] }, () => assert.fail('called'));
    assert.throws(() => call(value), { name: 'TypeError', message: `f: argument 1 ${message}` });
  }
});

test('other values pass, and a u32 is signed in the engine', () => {
  const types = {
    params: [
      ['items', { list: item }],
      ['bytes', { list: 'u8' }],
      ['to', target],
    ],
    result: 'u32',
  };
  const large = 3_000_000_000;
  const bytes = new Uint8Array(2);
  const given = [[{ name: 'a\ud800', count: large }], bytes, { tag: 'account', val: 2 ** 53 - 1 }];
  const call = imported('f', types, (items, ...others) => {
    assert.deepEqual(items, [{ name: 'a\ufffd', count: large | 0, note: null }]);
    assert.deepEqual(others, given.slice(1));
    return large | 0;
  });
  assert.equal(call(...given), large);

  const double = exported('double', { params: [['x', 'u32']], result: 'u32' }, (x) => x - 0.5);
  assert.throws(() => double(-1), {
    message: 'double: the result must be a whole number, not 4294967294.5',
  });
});

test('a rounded number of 64 bits is never used', () => {
  const error = { name: 'RangeError', message: /^f: the result.* below 2 \*\* 53/ };
  /** @type {(result: unknown, value: unknown) => any} */
  const returned = (result, value) => imported('f', { params: [], result }, () => value)();
  assert.throws(() => returned('u64', 2 ** 53), error);
  assert.throws(() => returned('u64', -2), error);
  assert.throws(() => returned({ list: 's64' }, [1, -(2 ** 60)]), error);
  assert.equal(returned('s64', -2), -2);

  const type = { record: { id: 'u64', timeNs: 'u64' } };
  const order = returned(type, { id: 7, timeNs: 2 ** 60 });
  assert.equal(order.id, 7);
  assert.throws(() => order.timeNs, error);
  assert.throws(() => JSON.stringify(order), error);
  const cancel = imported('cancel', { params: [['order', type]] }, () => assert.fail('called'));
  assert.throws(() => cancel(order), error);
});

test('a mock gets and returns only values of the right type', () => {
  const count = mocked('manes/wit/a/b', 'count', { params: [['text', 'string']], result: 'u32' });
  mock('manes/wit/a/b', { count: (text) => (text ? 3_000_000_000 : 'none') });
  assert.equal(count('a'), 3_000_000_000);
  assert.throws(() => count(5), /^TypeError: count: argument 1 \(text\) must be a string, not 5$/);
  assert.throws(
    () => count(''),
    /^TypeError: count: the result must be a whole number, not "none"$/,
  );
  reset();
});
