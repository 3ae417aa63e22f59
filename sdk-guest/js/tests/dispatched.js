// Rules for the tools that a program dispatches by itself, with a host that refuses amounts above 50.

import assert from 'node:assert/strict';
import { register } from 'node:module';
import { test } from 'node:test';
import { mock } from '../testing.js';

register('./program/hooks.js', import.meta.url);
const { program } = await import('../program/source.js');
const { claim, completed, judged, needsJudging } = await import('../program/own/dispatched.js');
program.own.unwrapped = ['pay'];

/** @type {(kind: string, body: object) => any} */
const request = (kind, body) => ({ kind, format: kind, body: JSON.stringify(body) });

/** @type {(route: any, amounts: Record<string, number>, refused?: object[]) => object[]} Lets the model pay, and returns the list of reported results. */
function pay(route, amounts, refused = []) {
  const calls = Object.entries(amounts).map(([id, amount], place) => ({
    id,
    place,
    name: 'pay',
    arguments: JSON.stringify({ amount }),
  }));
  /** @type {object[]} */
  const results = [];
  /** @type {(name: string, given: any) => any} */
  function call(name, given) {
    if (name === 'own/:answer')
      return { data: { calls, answer: 'judged', refused: JSON.stringify(refused) } };
    if (name === 'own/pay')
      return given.amount > 50
        ? 'denied'
        : { data: { call: `k${given.amount}`, arguments: given } };
    results.push(given);
    return given.text;
  }
  mock('manes/tools', { call });
  assert.ok(needsJudging(route));
  assert.equal(judged(route, '"pay"'), 'judged');
  return results;
}

test('a call is judged although the request offers no tool, and its failure is reported once', () => {
  const results = pay(request('messages', { messages: ['one'] }), { a: 1 });
  const messages = ['one', { content: [{ tool_use_id: 'a', content: 'no', is_error: true }] }];
  completed(request('messages', { messages }));
  completed(request('messages', { messages }));
  assert.deepEqual(results, [{ call: 'k1', text: 'no', failed: true }]);
});

test('a late wrapper can claim only the allowed call, and only once', () => {
  pay(request('chat', { messages: ['two'] }), { b: 2 });
  const keys = [3, 2, 2].map((amount) => claim('pay', { amount })?.call);
  assert.deepEqual(keys, [undefined, 'k2', undefined]);
});

test('a refusal goes beside the allowed call, and a stored answer gets only its result', () => {
  const [call, refusal] = [{ call_id: 'd' }, { call_id: 'd', output: 'denied' }];
  pay(request('responses', { input: 'three' }), { c: 4, d: 99 }, [call, refusal]);
  const input = [{ call_id: 'c', output: 'paid' }];
  const sent = (more = {}) => JSON.parse(completed(request('responses', { input, ...more })).body);
  assert.deepEqual(sent().input, [call, refusal, ...input]);
  assert.deepEqual(sent({ previous_response_id: 'r' }).input, [refusal, ...input]);
});

test('results without ids are matched in their order, and only in their conversation', () => {
  const results = pay(request('gemini', { contents: ['four'] }), { e: 5, f: 6 });
  const parts = ['x', 'y'].map((response) => ({ functionResponse: { name: 'pay', response } }));
  completed(request('gemini', { contents: ['other', { parts }] }));
  assert.equal(results.length, 0);
  completed(request('gemini', { contents: ['four', { parts }] }));
  assert.deepEqual(results, [
    { call: 'k5', text: 'x', failed: false },
    { call: 'k6', text: 'y', failed: false },
  ]);
});
