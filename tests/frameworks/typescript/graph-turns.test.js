// Turns of a graph for a chat client, with the real LangGraph in Node. tests/front-ends runs them in the sandbox.

import assert from 'node:assert/strict';
import { createRequire } from 'node:module';
import { beforeEach, test } from 'node:test';
import { adaptGraphs } from '../../../sdk-guest/js/program/frameworks/graphs.js';
import { activation } from '../../../sdk-guest/js/program/activation.js';
import { logs, mock } from '../../../sdk-guest/js/testing/state.js';

const require = createRequire(new URL('../../../target/frameworks/typescript/', import.meta.url));
const {
  Annotation,
  Command,
  interrupt,
  MemorySaver,
  MessagesAnnotation,
  StateGraph,
} = require('@langchain/langgraph');
adaptGraphs(require('@langchain/langgraph/pregel').Pregel, Command, { MemorySaver });

// The SDK lists the tools only once.
let hasPeople = false;
mock('manes/tools', {
  available: () => [{ name: { startsWith: () => hasPeople } }],
  call: () => ({ data: { answer: 'no' } }),
});
beforeEach(() => {
  hasPeople = false;
  logs.length = 0;
});

const say = (...values) => ({ messages: [{ role: 'assistant', content: JSON.stringify(values) }] });

function served(node, options, channels) {
  const State = Annotation.Root({
    ...MessagesAnnotation.spec,
    city: Annotation(),
    notes: Annotation(),
    ...channels,
  });
  const builder = new StateGraph(State).addNode('only', node).addEdge('__start__', 'only');
  const graph = builder.compile({ checkpointer: new MemorySaver(), ...options });
  return async (asked) => {
    const extensions = { manesgraph: JSON.stringify({ state: true, ...asked }) };
    activation.event = { flow: 'f', contentType: 'text/plain', data: 'a', extensions };
    const answer = await graph.handleManesEvent(graph, 'a', activation.event);
    return { answer, ...JSON.parse(activation.extensions.manesstate) };
  };
}

test('a client gets the state and only the messages of its turn', async () => {
  for (const channels of [{}, { messages: Annotation({ reducer: (a, b) => a.concat(b) }) }]) {
    const ask = served(
      (state, { writer }) => (writer(7), say(state.messages.length)),
      {},
      channels,
    );
    await ask({ input: { city: 'Oslo' } });
    const { messages, ...rest } = await ask({ modes: ['custom'] });
    assert.deepEqual(
      messages.map(({ type, content }) => type + content),
      ['ai[3]'],
    );
    assert.deepEqual(rest, {
      answer: '[3]',
      values: { city: 'Oslo' },
      interrupts: [],
      next: [],
      steps: [['custom', 7]],
    });
  }
  assert.equal((await served(() => ({}))()).answer, '');
  assert.match(logs[0].message, /answer is empty/);
});

test('a client chooses neither the user nor the thread, and sends no command as input', async () => {
  const ask = served((_, { configurable: { tone, userId, thread_id } }) =>
    say(tone, userId, thread_id),
  );
  assert.equal(
    (await ask({ configurable: { tone: 'x', userId: 'x', thread_id: 'x' } })).answer,
    '["x",null,"f"]',
  );
  await assert.rejects(ask({ input: { lg_name: 'Command' } }), /lg_name/);
});

test('a graph without messages returns only the keys that the client may see', async () => {
  const ask = served(
    () => ({ messages: null, city: 'Oslo', notes: 9 }),
    {},
    { messages: Annotation() },
  );
  assert.equal((await ask({ show: ['city'] })).answer, 'Oslo');
  assert.deepEqual((await ask({ show: ['*t*'] })).answer, { city: 'Oslo', notes: 9 });
  await assert.rejects(ask({ show: [] }), /show_state/);
});

test('a client answers interrupts', async () => {
  for (const resume of ['yes', false, null, {}, { seat: 1 }]) {
    const ask = served(() => say(interrupt('Sure?'), interrupt({ n: 2 })));
    assert.equal((await ask()).answer, 'Sure?');
    const { answer, interrupts, next } = await ask({ resume });
    assert.deepEqual([answer, interrupts[0].value, next], ['{"n":2}', { n: 2 }, ['only']]);
    assert.equal(
      (await ask({ resume: { [interrupts[0].id]: 3 } })).answer,
      JSON.stringify([resume, 3]),
    );
    await assert.rejects(ask({ resume }), /does not wait/);
  }
});

test('a client continues after a static interrupt', async () => {
  const ask = served(() => say(1), { interruptBefore: ['only'] });
  const { answer, next } = await ask();
  assert.deepEqual([answer, next, logs], ['', ['only'], []]);
  assert.equal((await ask({ proceed: true })).answer, '[1]');
});

test('a client cannot answer for people', async () => {
  const ask = served(() => say(interrupt('Fraud?')));
  await ask();
  hasPeople = true;
  for (const asked of [{ resume: true }, { proceed: true }])
    await assert.rejects(ask(asked), /cannot answer/);
  const turn = await ask({ modes: ['updates'] });
  assert.equal(turn.answer, '["no"]');
  assert.doesNotMatch(JSON.stringify(turn), /Fraud/);
  await assert.rejects(
    served(() => say(1), { interruptBefore: ['only'] })(),
    /not let it continue/,
  );
});

test('a part of the state that cannot be sent is named', async () => {
  for (const notes of [() => {}, 'é'.repeat(300_000)]) {
    const { answer, values, left_out } = await served(() => ({ ...say(1), city: 'Oslo', notes }), {
      checkpointer: false,
    })();
    assert.deepEqual([answer, values, left_out], ['[1]', { city: 'Oslo' }, ['values.notes']]);
    assert.match(logs.at(-1).message, /values\.notes/);
  }
});
