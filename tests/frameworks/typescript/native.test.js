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

const KEEP = 'memory = ["thread/*"]\nkeep = ["variables"]';
const talk = (thread, ...texts) =>
  texts.map((text) => output('run', 'ask', text, '--thread', thread));

test('a chat remembers its local objects, however it waits for a line', () => {
  write({
    'desk.ts': `export class Desk { said = []; async run(next) { let count = 0;
      for (;;) { this.said.push(String(await next()).trim()); process.stdout.write('wait'); process.stdout.clearLine(0);
        console.log(String(this.said), ++count); } } }`,
  });
  native(
    `import { createInterface } from 'node:readline'; import { Desk } from './desk';
    const kind = process.argv[2], source = kind === 'line' ? createInterface(process.stdin) : process.stdin;
    await new Desk().run(() => new Promise((resolve) => source.once(kind, resolve)));`,
    `${KEEP}\nargs = ["{thread}"]`,
    '__main__',
  );
  for (const kind of ['line', 'data']) assert.deepEqual(talk(kind, 'a', 'b'), ['a 1', 'a,b 2']);
});

test("events answer a library's menu and text, and people its confirmation", () => {
  write({ 'node_modules/inquirer/index.js': 'exports.prompt = () => process.exit(1);' });
  native(
    `import inquirer from 'inquirer'; import * as models from 'manes/models';
    const ask = async (question) => (await inquirer.prompt([{ name: 'it', ...question }])).it;
    const size = await ask({ type: 'list', message: 'Size', choices: ['S', { name: 'L', value: 9 }] });
    for (;;) {
      const text = models.ask('default', await ask({ message: 'You' }));
      console.log(size, text, await ask({ type: 'confirm', message: 'Pay?', default: true }));
    }`,
    `${KEEP}\ntools = ["people/staff"]\n[people.staff]`,
    '__main__',
  );
  assert.deepEqual(talk('menu', 'hi', 'l'), ['Size\n1. S\n2. L', 'You']);
  for (const answer of ['no', 'yes']) {
    manes('run', 'ask', 'go', '--thread', 'menu');
    const [{ id }] = JSON.parse(output('answer', '--json'));
    assert.equal(
      output('answer', id, answer),
      `Pay? (yes/no) ${answer}\n9 Sunny. ${answer === 'yes'}`,
    );
  }
});

test('a session with its own clients is kept, and a history lacks the new message', () => {
  native(
    `import OpenAI from 'openai'; import { ChatOpenAI } from '@langchain/openai';
    class Desk { client = new OpenAI({ timeout: 7000 }); model = new ChatOpenAI({ model: 'm' }); said = []; }
    const desks = {};
    export async function answer({ text, history }) {
      const { client, model, said } = (desks.one ??= new Desk());
      return [said.push(await model.invoke(text)), history.length, client.timeout, said[0].text].join();
    }`,
    `${KEEP}\ninput = { text = "{text}", history = "{history}" }`,
  );
  assert.deepEqual(talk('desk', 'a', 'b'), ['1,0,7000,Sunny.', '2,2,7000,Sunny.']);
});
