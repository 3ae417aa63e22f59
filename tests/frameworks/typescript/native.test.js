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

test('a chat keeps its invented id and private fields, but not the variables of one round', () => {
  native(
    `import { createInterface } from 'node:readline/promises';
    class Log { #said = {}; add(id, text) { return (this.#said[id] = (this.#said[id] ?? '') + text); } }
    class Desk extends Log { #said = 0; count() { return ++this.#said; } }
    const terminal = createInterface(process.stdin), desk = new Desk(), sessionId = crypto.randomUUID()
    async function round(all) {
      const parts = ['>']; let text = '';
      const line = await terminal.question('You: ');
      console.log(parts.push(line), (text += line), all.push(line), desk.add(sessionId, line), desk.count());
      round(all);
    }
    round([]);`,
    KEEP,
    '__main__',
  );
  assert.deepEqual(talk('rounds', 'a', 'b', 'c'), ['2 a 1 a 1', '2 b 2 ab 2', '2 c 3 abc 3']);
});

test('a permanent interval does its work, but does not hold the turn of a chat', () => {
  native(
    `import { createInterface } from 'node:readline';
    const queue = [];
    setInterval(() => queue.length > 0 && console.log(queue.shift()), 50);
    createInterface(process.stdin).on('line', (line) => queue.push(line));`,
    KEEP,
    '__main__',
  );
  assert.deepEqual(talk('interval', 'a'), ['a']);
});

test('the next history is the one that the entry returns or extends, or else gets its reply', () => {
  native(
    `export function answer({ text, history }) {
      const added = [{ role: 'user', content: text }, { role: 'assistant', content: '!' }];
      if (text === 'return') return { history: [...history, ...added] };
      if (text === 'extend') return history.push(...added);
      return text === 'reply' ? { reply: '?', history } : history.map(({ content }) => content).join('');
    }`,
    'memory = ["thread/*"]\ninput = { text = "{text}", history = "{history}" }',
  );
  assert.equal(talk('apart', 'return', 'extend', 'reply', 'show').at(-1), 'return!extend!reply?');
});

test('TypeScript with a computed name shares the modules and rules of the program', () => {
  write({
    'paid.ts':
      'export const paid: number[] = []; export function pay(amount) { paid.push(amount); }',
    'plugins/pay.ts': `import { pay } from '../paid'; export const run = (amount: number) => pay(amount);`,
  });
  native(
    `import { readdirSync } from 'node:fs'; import { resolve } from 'node:path'; import { paid } from './paid';
    export async function answer() {
      const plugin = await import(resolve('plugins', readdirSync('plugins')[0]));
      for (const amount of [1, 9]) try { plugin.run(amount); } catch {}
      return 'paid ' + paid;
    }`,
    'tools = ["own/pay"]\nrestrict = ["own/pay only if amount < 5"]',
  );
  assert.equal(ask(), 'paid 1');
});

test('Manes sets no NODE_ENV, and its rule for a tool is no change that gets lost', () => {
  native(
    `import { tool } from 'ai'; import { z } from 'zod';
    const pay = tool({ description: 'Pays', inputSchema: z.object({}), execute: () => 'mode ' + process.env.NODE_ENV });
    export const answer = () => ({ tools: { pay } }).tools.pay.execute({}, {});`,
    `${KEEP}\ntools = ["own/pay"]`,
  );
  const { stdout, stderr } = manes('run', 'ask', 'go', '--thread', 'mode');
  assert.equal(stdout.trim(), 'mode undefined');
  assert.doesNotMatch(stderr, /warning/);
});

test('a line editor in raw mode gets the key Enter', () => {
  native(
    `let line = '';
    process.stdin.setRawMode(true).on('data', (keys) => (String(keys) === '\\r' ? console.log(line + '!') : (line += keys)));`,
    KEEP,
    '__main__',
  );
  assert.deepEqual(talk('raw', 'ab'), ['ab!']);
});

test('a graph without memory learns of inherited fields', () => {
  native(
    `import { Annotation, StateGraph } from '@langchain/langgraph';
    export const answer = new StateGraph(Annotation.Root({ task: Annotation, plan: Annotation }))
      .addNode('think', ({ task, plan }) => ({ plan: plan ?? task })).addEdge('__start__', 'think');`,
    'memory = ["thread/*"]\ninput = { task = "{text}" }',
  );
  const warnings = () => manes('run', 'ask', 'a', '--thread', 'plain').stderr;
  assert.doesNotMatch(warnings(), /last turn/);
  assert.match(warnings(), /last turn's plan;/);
});
