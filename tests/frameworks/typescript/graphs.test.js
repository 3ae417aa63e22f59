// The rarer forms of LangGraph's interrupts and checkpoints.

import assert from 'node:assert/strict';
import { once } from 'node:events';
import { test } from 'node:test';
import { Worker } from 'node:worker_threads';
import { ask, failure, manes, output, program } from './project.js';

const PEOPLE = 'tools = ["people/desk"]\n[people.desk]';
const MEMORY = 'memory = ["thread/*"]';

// All programs have the same libraries, so they share one component.
const graph = (code, options) =>
  program(
    `import { Annotation, Command, DeltaChannel, entrypoint, interrupt, MemorySaver, MessagesAnnotation, START, StateGraph }
      from '@langchain/langgraph';
    import { ThreadSaver } from 'manes/langgraph';
    const Notes = Annotation.Root({ notes: Annotation({ reducer: (a, b) => a.concat(b), default: () => [] }) });
    const single = (node, state = Notes) => new StateGraph(state).addNode('only', node).addEdge(START, 'only');
    const thread = { configurable: { thread_id: 'a/b' } };
    ${code}`,
    { source: 'agent.js', ...options },
  );

/** Runs the agent, gives the answers in this order, and returns the result. Undefined refuses. */
function answered(...answers) {
  let last = manes('run', 'ask', '{}');
  for (const answer of answers) {
    const [{ id }] = JSON.parse(manes('answer', '--json').stdout);
    last = manes(
      'answer',
      id,
      ...(answer === undefined ? ['no'] : ['yes', '--change', JSON.stringify({ answer })]),
    );
  }
  assert.equal(last.status, 0, last.stderr);
  return JSON.parse(last.stdout);
}

test('a graph takes a text or a state', () => {
  graph(`const echo = ({ messages }) => ({ messages: [{ role: 'assistant', content: messages[0].text + '!' }] });
    export const answer = single(echo, MessagesAnnotation).compile();`);
  assert.equal(ask('Hi'), 'Hi!');
  const { messages } = JSON.parse(ask({ messages: ['Hi'] }));
  assert.deepEqual(
    messages.map(({ type, content }) => `${type} ${content}`),
    ['human Hi', 'ai Hi!'],
  );
});

test('a graph without messages gets a text as it is', () => {
  graph(
    `export const answer = entrypoint('echo', (text, { configurable }) => [text, configurable.thread_id]);`,
  );
  assert.deepEqual(JSON.parse(ask('Hi', '--thread', 'three')), ['Hi', 'three']);
});

test('a graph warns once if it forgets, or if it can ask nobody', () => {
  const code = `export async function answer(saver) {
      const checkpointer = saver === 'memory' ? new MemorySaver() : new ThreadSaver('thread/warned/');
      const graph = single(() => interrupt('?')).compile({ checkpointer });
      await graph.invoke({ notes: [1] }, thread);
      return (await graph.invoke({ notes: [2] }, thread)).notes;
    }`;
  graph(code, { grants: MEMORY });
  const advice = (...options) => {
    const { stdout, stderr } = manes('run', 'ask', ...options);
    assert.equal(stdout.trim(), '[1,2]', stderr);
    return stderr.match(/use ThreadSaver|metadata\.thread|people\/GROUP/g);
  };
  assert.deepEqual(advice('memory'), ['people/GROUP']);
  assert.deepEqual(advice('memory', '--thread', 'four'), ['use ThreadSaver', 'people/GROUP']);
  assert.deepEqual(advice('thread'), ['metadata.thread', 'people/GROUP']);
  assert.deepEqual(advice('thread', '--thread', 'four'), ['people/GROUP']);
});

test('a thread keeps its turns if the clock goes back', () => {
  const code = `export async function answer({ year }) {
      globalThis.Date = class extends Date { static now = () => Date.UTC(year); };
      const graph = single(() => ({})).compile({ checkpointer: new ThreadSaver() });
      await graph.invoke({ notes: [year] }, thread);
      return (await graph.getState(thread)).values.notes;
    }`;
  graph(code, { grants: MEMORY });
  const years = [2030, 2020, 2010];
  const answers = years.map((year) => ask({ year }, '--thread', 'clock'));
  assert.deepEqual(JSON.parse(answers.at(-1)), years);
});

test('a graph is lent a checkpointer, a store and a context', () => {
  const code = `async function count({ messages }, { store, configurable, context }) {
      await store.put(['visits', configurable.user_id], String(messages.length), { in: configurable.thread_id });
      const visits = await store.search(['visits'], { filter: { in: 'five' } });
      return { messages: [{ role: 'assistant', content: [messages.length, visits.length, context.depth + 1].join() }] };
    }
    export const make = () => single(count, MessagesAnnotation).compile();`;
  graph(code, {
    name: 'make()',
    grants: 'memory = ["thread/*", "user/*"]\nconfig = { depth = 6 }',
  });
  const visit = (user, thread) => ask('Hi', '--user', user, '--thread', thread);
  assert.deepEqual(
    [visit('ada', 'five'), visit('ada', 'five'), visit('bob', 'six')],
    ['1,1,7', '3,2,7', '1,0,7'],
  );
  graph(code, { name: 'make()', grants: 'config = { depth = 6 }' });
  const { stderr } = manes('run', 'ask', 'Hi', '--user', 'ada', '--thread', 'five');
  assert.deepEqual(stderr.match(/memory = \S+\]/g), [
    'memory = ["thread/*"]',
    'memory = ["user/*"]',
  ]);
});

test('the manifest gives the store an index', async () => {
  const embedder = new Worker(new URL('embedder.js', import.meta.url));
  const url = `http://127.0.0.1:${await once(embedder, 'message')}/v1`;
  embedder.unref();
  const code = `async function find({ messages }, { store }) {
      const text = messages.at(-1).content;
      const found = await store.search(['notes'], { query: text, limit: 1 });
      await store.put(['notes'], text, { text, other: 'tea dog' });
      return { messages: [{ role: 'assistant', content: found[0]?.key ?? 'nothing' }] };
    }
    export const make = () => single(find, MessagesAnnotation).compile();`;
  const grant = (keys, model = 'small', options = '') =>
    graph(code, {
      name: 'make()',
      models: ['default', 'embeddings'],
      grants: `memory = ["user/*"]\n${keys}\n[model.embeddings]\nuses = "openai/${model}"\nurl = "${url}"\n${options}`,
    });
  // Each run also stores an item, so each change is tried on the store of another user.
  const warnings = (user = 'eve') => manes('run', 'ask', 'tea', '--user', user).stderr;
  grant('store_index = ["text"]');
  const answers = ['my tea', 'my dog', 'a dog', 'a tea'].map((text) => ask(text, '--user', 'eve'));
  assert.deepEqual(answers.slice(2), ['my dog', 'my tea']);
  grant('store_index = ["text"]\nmodel_names = { ada = "embeddings" }');
  for (const user of ['eve', 'ada', 'bob']) assert.doesNotMatch(warnings(user), /store/);
  grant('store_index = ["text"]', 'large');
  assert.match(warnings('eve'), /older than its `store_index`/);
  grant('store_index = ["other"]');
  assert.match(warnings('ada'), /older than its `store_index`/);
  grant('store_index = ["text"]', 'small', 'extra_body = { dimensions = 2 }');
  assert.match(warnings('bob'), /older than its `store_index`/);
  grant('');
  assert.match(warnings(), /ignores the query/);
});

test('the MemorySaver of a function remembers, unless the id changes', () => {
  const code = `const graph = single(() => ({})).compile({ checkpointer: new MemorySaver() });
    export const answer = async (id) => (await graph.invoke({ notes: [id] }, { configurable: { thread_id: id } })).notes;`;
  graph(code, { grants: MEMORY });
  ask('a', '--thread', 'seven');
  assert.equal(ask('a', '--thread', 'seven'), '["a","a"]');
  assert.match(manes('run', 'ask', 'b', '--thread', 'seven').stderr, /another `thread_id`/);
});

test('people decide whether a graph passes a static interrupt', () => {
  const code = `export const answer = single(() => ({ notes: [1] })).addNode('pay', () => ({ notes: [2] }))
    .addEdge('only', 'pay').compile({ interruptBefore: ['pay'] });`;
  graph(code, { grants: PEOPLE });
  assert.deepEqual([answered(true).notes, answered(undefined).notes], [[1, 2], [1]]);
});

test('yes and no decide all actions that a question lists', () => {
  const code = `const review = () => interrupt({ actionRequests: [{ name: 'pay' }, { name: 'mail' }] });
    export const answer = single(() => ({ notes: [review(), review(), review()] })).compile();`;
  graph(code, { grants: PEOPLE });
  const decided = (...types) => ({ decisions: types.map((type) => ({ type })) });
  const mixed = decided('approve', 'reject');
  assert.deepEqual(answered(true, undefined, mixed).notes, [
    decided('approve', 'approve'),
    decided('reject', 'reject'),
    mixed,
  ]);
});

test('people answer repeated, parallel and nested interrupts', () => {
  const code = `export const answer = single(() => ({ notes: [interrupt('first'), interrupt('third')] }))
    .addNode('sub', single(async () => ({ notes: [interrupt(await 'second')] })).compile()).addEdge(START, 'sub').compile();`;
  graph(code, { grants: PEOPLE });
  assert.deepEqual(answered('a', 'b', undefined), { notes: ['a', false, 'b'] });
});

test('a stream goes on after an answer', () => {
  const code = `const graph = single((_, { writer }) => writer(interrupt('?'))).compile({ checkpointer: new MemorySaver() });
    const all = async (options) => Array.fromAsync(await graph.stream({}, { ...thread, ...options }));
    export const answer = async () => [await all({ streamMode: 'custom' }), await all({ streamMode: ['custom'] })];`;
  graph(code, { grants: PEOPLE });
  assert.deepEqual(answered('a', 'b'), [['a'], [['custom', 'b']]]);
});

test('without people, a later event of the thread resumes a subgraph', () => {
  const code = `const inner = single(() => ({ notes: [Math.random()] }))
      .addNode('ask', ({ notes }) => ({ notes: [interrupt(notes[0])] })).addEdge('only', 'ask').compile();
    const graph = single(inner).compile({ checkpointer: new ThreadSaver() });
    export const answer = (data) => graph.invoke(data.resume ? new Command(data) : {}, thread);`;
  graph(code, { grants: MEMORY });
  const [{ value }] = JSON.parse(ask({}, '--thread', 'one')).__interrupt__;
  assert.deepEqual(JSON.parse(ask({ resume: 'b' }, '--thread', 'one')), { notes: [value, 'b'] });
});

test('delta channels survive, savers see each other, and a thread can be deleted', () => {
  const code = `const notes = () => new DeltaChannel((all, writes) => all.concat(...writes), { snapshotFrequency: 5 });
    const add = (note) => single(() => ({}), Annotation.Root({ notes }))
      .compile({ checkpointer: new ThreadSaver('thread/delta/') }).invoke({ notes: [note] }, thread);
    export const answer = async (n) => n ? (await add(n), add(-n)) : new ThreadSaver('thread/delta/').deleteThread('a/b');`;
  graph(code, { grants: MEMORY });
  const states = [1, 2, 3, 4].map((n) => JSON.parse(ask(n, '--thread', 'two')));
  assert.deepEqual(states.at(-1), { notes: [1, -1, 2, -2, 3, -3, 4, -4] });
  assert.match(output('memory'), /two\/delta/);
  ask(0, '--thread', 'two');
  assert.doesNotMatch(output('memory'), /two\/delta/);
});

/** Its node fails for the text or the answer `pay`, and otherwise shows all messages. */
const PAYING = `const paying = (read) => single(({ messages }) => {
    if (read(messages) === 'pay') throw new Error('out of paper');
    return { messages: [{ role: 'assistant', content: messages.map((each) => each.type === 'ai' ? '-' : each.text).join(' ') }] };
  }, MessagesAnnotation);`;

test('a graph keeps a failed turn, as the entry and inside a function', () => {
  const last = 'paying((messages) => messages.at(-1).text)';
  const inside = `async (text) => (await ${last}.compile({ checkpointer: new MemorySaver() })
    .invoke({ messages: [text] }, thread)).messages.at(-1).text`;
  for (const [name, entry] of Object.entries({ last, inside })) {
    graph(`${PAYING} export const answer = ${entry};`, { grants: MEMORY });
    assert.match(failure('run', 'ask', 'pay', '--thread', name), /out of paper/);
    const { stdout, stderr } = manes('run', 'ask', 'a', '--thread', name);
    assert.equal(stdout.trim(), 'pay - a', stderr);
    assert.doesNotMatch(stderr, /forgets/);
    assert.equal(ask('b', '--thread', name), 'pay - a - b');
  }
});

test('a graph that waits at an interrupt keeps a failed turn', () => {
  const code = `${PAYING} const graph = paying(() => interrupt('?')).compile({ checkpointer: new ThreadSaver() });
    export const answer = async (text) =>
      (await graph.invoke(text === 'a' ? { messages: [text] } : new Command({ resume: text }), thread)).messages.at(-1).text;`;
  graph(code, { grants: MEMORY });
  ask('a', '--thread', 'waits');
  assert.match(failure('run', 'ask', 'pay', '--thread', 'waits'), /out of paper/);
  const { stdout, stderr } = manes('run', 'ask', 'go', '--thread', 'waits');
  assert.equal(stdout.trim(), 'pay - a', stderr);
  assert.match(stderr, /may repeat the writes/);
  ask('a', '--thread', 'waits');
  assert.equal(ask('go', '--thread', 'waits'), 'pay - a - a');
});

test('LangChain downloads no tables, and does not repeat a denied request', () => {
  program(`import { ChatOpenAI, OpenAIEmbeddings } from '@langchain/openai';
    const urls = [];
    const original = fetch;
    globalThis.fetch = (url, init) => (urls.push(String(url)), original(url, init));
    const embeddings = new OpenAIEmbeddings({ configuration: { baseURL: 'https://models.test' } });
    export async function answer() {
      await embeddings.embedQuery('text').catch(String);
      return [await new ChatOpenAI({ model: 'gpt-4o' }).getNumTokens('12345678'), urls];
    }`);
  assert.deepEqual(JSON.parse(ask()), [2, ['https://models.test/embeddings']]);
});
