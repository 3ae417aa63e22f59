// Values and arguments between the sandbox and the process outside.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { encodedForModel } from '../outside/outcome.js';
import { byName, byPosition } from '../outside/parameters.js';
import { decoded, encoded, summaryOf } from '../outside/values.js';

const crossed = (value) => decoded(JSON.parse(JSON.stringify(encoded(value, 'it'))));

test('an argument cannot show the rules another value', () => {
  assert.throws(() => decoded({ ...encoded(9999n, 'it'), amount: 1 }), /further fields/);
});

test('data crosses unchanged', () => {
  const values = [
    undefined,
    NaN,
    2n ** 70n,
    '\ud800',
    new Date(5),
    new Map([[1, new Set([null])]]),
    Buffer.from('abc'),
    new Float32Array([1, 2, 3]).subarray(1),
    { $type: 'Date', value: 1 },
    JSON.parse('{"__proto__":{"a":1}}'),
  ];
  assert.deepEqual(crossed(values), values);
  assert.deepEqual(
    crossed(
      new (class Row {
        id = 1;
      })(),
    ),
    { id: 1 },
  );
});

test('other values are errors that name their place', () => {
  const ring = {};
  ring.next = ring;
  assert.throws(() => crossed(ring), /it\.next contains itself/);
  assert.throws(() => crossed({ rows: [() => 1] }), /it\.rows\[0\] is a function/);
  assert.throws(() => crossed(new Response()), /it is an instance of _?Response/);
  assert.throws(() => decoded({ $type: 'constructor' }), /no type of data/);
  assert.throws(() => encodedForModel({ rows: Promise.resolve() }, 'it'), /instance of Promise/);
  assert.deepEqual(encodedForModel({ id: { toJSON: () => 'a1' } }, 'it'), { id: 'a1' });
});

test('rules see the arguments that the function gets', () => {
  const parameters = [
    { name: 'order' },
    { name: 'others', fields: [{ name: 'amount', fallback: 5 }] },
    { name: 'notes', isRest: true },
  ];
  const given = byName(parameters, [[7], { to: 'me' }, 'a']);
  assert.deepEqual(given, { order: [7], amount: 5, others: { to: 'me' }, notes: ['a'] });
  assert.deepEqual(byPosition(parameters, given), [[7], { amount: 5, to: 'me' }, 'a']);
  assert.equal(byPosition(parameters, { amount: 5, others: { amount: 900 } })[1].amount, 5);
  assert.throws(() => byPosition(parameters, { sum: 1 }), /no parameter `sum`/);
});

test('the text for people has at most 16 KiB', () => {
  assert.ok(Buffer.byteLength(summaryOf('€'.repeat(20_000))) <= 16 * 1024);
});
