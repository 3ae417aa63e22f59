// Native programs in a real host. `binding.test.js` has the details that need no host.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ask, manes, output, program, write } from './project.js';

const native = (code, grants, name) =>
  program(code, { name, grants: `${grants}\n[agent.sample.native]` });

test('a graph catches up after an approval, and remembers its thread', () => {
  native(
    `import { MessagesAnnotation, StateGraph } from '@langchain/langgraph';
    import { ChatOpenAI } from '@langchain/openai';
    const pay = (note: string) => 'paid', measure = () => ({ took: String(process.hrtime()) });
    async function step({ messages }) {
      const { text } = await new ChatOpenAI({ model: 'm', streaming: true }).invoke(Math.random() + Date());
      const paid = messages.length === 1 && pay(crypto.randomUUID() + Date.now() + measure().took);
      return { messages: [{ role: 'assistant', content: [text, paid, messages.length].join() }] };
    }
    export const graph = new StateGraph(MessagesAnnotation).addNode('step', step).addEdge('__start__', 'step');`,
    'tools = ["own/pay ask", "own/measure"]\nmemory = ["thread/*"]',
    'graph',
  );
  const { stderr } = manes('run', 'ask', 'one', '--thread', 'g');
  const [question] = JSON.parse(manes('answer', '--json').stdout || '[]');
  assert.ok(question, stderr);
  assert.equal(output('answer', question.id, 'yes'), 'Sunny.,paid,1');
  assert.equal(output('run', 'ask', 'two', '--thread', 'g'), 'Sunny.,false,3');
});

test('a terminal chat keeps its variables and files for its own thread', () => {
  native(
    `import { appendFileSync, readFileSync } from 'node:fs';
    import { homedir } from 'node:os';
    import { createInterface } from 'node:readline/promises';
    const terminal = createInterface({ input: process.stdin }), said = [], files = ['notes.txt', homedir() + '/notes.txt'];
    for (;;) {
      said.push(await terminal.question('You: '));
      console.log(said.join(''), ...files.map((file) => (appendFileSync(file, said.at(-1)), readFileSync(file, 'utf8'))));
    }`,
    'memory = ["thread/*"]\nkeep = ["variables", "files"]',
    '__main__',
  );
  const say = (text, thread) => output('run', 'ask', text, '--thread', thread);
  assert.deepEqual(
    [say('a', 'k1'), say('b', 'k1'), say('c', 'k2')],
    ['a a a', 'ab ab ab', 'c c c'],
  );
});

test('the SDK and outside code reach the host, and a new file is deployed', () => {
  write({
    'skills/one.md': '1',
    'shop.ts': `import OpenAI from 'openai';
      export const forecast = async () => (await new OpenAI().chat.completions.create(
        { model: 'm', messages: [{ role: 'user', content: 'Weather?' }] })).choices[0].message.content;`,
  });
  native(
    `import { readdirSync } from 'node:fs';
    import * as memory from 'manes/memory';
    import * as models from 'manes/models';
    import { forecast } from './shop';
    export async function answer() {
      memory.addMember('agent/seen/', 'ada');
      const denied = await (async () => memory.get('shared/x/y'))().catch((error) => error.code);
      return [memory.members('agent/seen/'), denied, models.ask('default', 'Hi'), await models.askAsync('default', 'Hi'), await forecast(), readdirSync('skills')].join();
    }`,
    'memory = ["agent/*"]\ntools = ["own/forecast"]\noutside = { names = ["shop.ts"] }',
  );
  assert.equal(ask(), 'ada,denied,Sunny.,Sunny.,Sunny.,one.md');
  write({ 'skills/two.md': '2' });
  assert.match(ask(), /one.md,two.md$/);
});
