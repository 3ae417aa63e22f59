// The SDK's part in judging a model's calls. The host's tests cover the judge itself.

import assert from 'node:assert/strict';
import { register } from 'node:module';
import { test } from 'node:test';
import { mock } from '../testing.js';

register('./program/hooks.js', import.meta.url);
const { program } = await import('../program/source.js');
const { Judged } = await import('../program/own/dispatched.js');
program.own.unwrapped = ['pay'];

const END = 'data: call\n\n: manes {"name":"pay"}\n\n';

/** @type {any} */
const route = { kind: 'chat', body: '{"tools":[{"name":"pay"}]}', isStreamed: true };

/** @type {(...steps: object[]) => any[]} Lets the judge give these answers, and returns the list of its questions. */
function plan(...steps) {
  /** @type {any[]} */
  const questions = [];
  /** @type {(name: string, given: any) => any} */
  function call(name, given) {
    if (name !== 'own/:answer') return 'denied';
    questions.push(given);
    return { data: steps.shift() };
  }
  mock('manes/tools', { call });
  return questions;
}

test('an answer without a ruled call needs no judge, and comes in pieces if a function has the name', () => {
  const questions = plan();
  assert.equal(JSON.parse(new Judged(route).body()).$judged, 'whole');
  program.own.functions = ['pay'];
  const judged = new Judged(route);
  assert.equal(JSON.parse(judged.body()).$judged, 'pieces');
  assert.deepEqual(judged.passed('data: b\n\n: manes {}\n\n'), { text: 'data: b\n\n', isLast: true });
  assert.deepEqual(questions, []);
});

test('a request is repeated with the state and the body of the judge', () => {
  const questions = plan(
    { next: 'call', calls: [['0', 'own/pay', '{}']] },
    { next: 'repeat', text: '', held: 'h', state: 's' },
    { next: 'send', body: '{"new":1}', differs: true, state: 's' },
    { next: 'finish', text: 'judged' },
  );
  const judged = new Judged(route);
  assert.deepEqual(judged.passed(END), { text: '', isLast: false });
  assert.deepEqual(JSON.parse(judged.body()), { $judged: 'whole', new: 1 });
  assert.deepEqual(judged.passed('data: b\n\n: manes {}\n\n'), { text: 'judged', isLast: true });
  assert.deepEqual([questions[1].replies[0].text, questions[2].state, questions[3].held], ['denied', 's', 'h']);
});

test('the judge can fail a request', () => {
  plan({ next: 'deny', text: 'too often' });
  assert.throws(() => new Judged(route).passed(END), /too often/);
});
