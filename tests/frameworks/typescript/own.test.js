// Rules for a program's own tools, in the sandbox and outside.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ask, failure, manes, output, program, write } from './project.js';

const OUTSIDE = 'outside = { names = ["shop.ts"] }';
const TRIED =
  'const tried = async (call) => { try { return await call(); } catch (error) { return error.code ?? error.message; } };';

function approved(change) {
  const { stderr } = manes('run', 'ask', '{}');
  const [question] = JSON.parse(manes('answer', '--json').stdout || '[]');
  assert.ok(question, stderr);
  return JSON.parse(output('answer', question.id, 'yes', '--change', JSON.stringify(change)));
}

test('plain functions get rules in each of their forms', () => {
  program(
    `${TRIED}
    const lend = async ({ amount: sum }, done) => ({ sum: done(sum) });
    class Bank { fee = 1; send(amount: number) { return amount + this.fee; } }
    export const answer = () => Promise.all([() => pay(5) + 1, pay, () => lend({ amount: 2 }, String),
      () => lend({ amount: 90 }), () => new Bank().send(3), () => new Bank().send(90)].map(tried));
    function pay(amount = 60) { return amount; }`,
    {
      grants:
        'tools = ["own/pay if amount <= 50", "own/lend if amount <= 50", "own/send if amount <= 50", "own/other_*"]',
    },
  );
  const { stdout, stderr } = manes('run', 'ask', '{}');
  assert.match(stderr, /own\/other_\* has matched no tool/);
  assert.deepEqual(JSON.parse(stdout), [6, 'denied', { sum: '2' }, 'denied', 4, 'denied']);
});

test('a tool that only a schema names gets its rule', () => {
  program(
    `export async function answer() {
      const tools = [{ name: 'pay_out', input_schema: { type: 'object' } }];
      const body = JSON.stringify({ model: 'm', tools, messages: [{ role: 'user', content: 'Pay.' }] });
      const response = await fetch('https://api.anthropic.com/v1/messages', { method: 'POST', body });
      return (await response.json()).content.map((block) => block.input);
    }`,
    { grants: 'tools = ["own/pay_out ask"]\nrestrict = ["own/pay_out only if amount > 0"]' },
  );
  const calls = [-1, 90].map((amount) => `{ name = "pay_out", arguments = { amount = ${amount} } }`);
  write({ 'model.toml': `[[reply]]\ncalls = [${calls}]` });
  assert.deepEqual(approved({ amount: 60 }), [{ amount: 60 }]);
});

test('functions, constants and exceptions come from outside', () => {
  write({
    'shop.ts': `import { deflateSync } from 'node:zlib';
    export const NAME = 'shop', SIZES = { packed: deflateSync('').length };
    export class SoldOut extends Error { left = 0; }
    export const later = (day: Date, { days = 1 } = {}) => new Date(+day + days * 864e5);
    export default async function buy() { throw new SoldOut('none'); }
    export const shelf = { size: 2, count(boxes) { return boxes * this.size; } };
    export const leak = () => ({ close() {} });
    export const unruled = () => 1;`,
  });
  program(
    `import buy, { NAME, SIZES, SoldOut, later, leak, shelf, unruled } from './shop'; ${TRIED}
    export const answer = async () => [await tried(leak), NAME, SIZES, later(new Date(0)).getUTCDate(), shelf.count(3),
      await buy().catch((error) => [error instanceof SoldOut, error.left]), await tried(unruled)];`,
    {
      grants: `tools = ["own/later if days <= 1", "own/buy", "own/leak", "own/count"]\n${OUTSIDE}`,
    },
  );
  const [leaked, ...rest] = JSON.parse(ask());
  assert.match(leaked, /leak\.close is a function/);
  assert.deepEqual(rest, ['shop', { packed: 8 }, 2, 6, [true, 0], 'denied']);
});

test('a tool tells the model what has happened to the function that it calls', () => {
  write({ 'shop.ts': 'export const pay = async (amount) => `paid ${amount}`;' });
  program(
    `import { pay } from './shop';
    const tools = { pay: { description: 'Pays', execute: ({ sum }) => pay(sum) } };
    export const answer = () => Promise.all([900, 200].map((sum) => tools.pay.execute({ sum })));`,
    { grants: `tools = ["own/pay if amount <= 500 ask"]\n${OUTSIDE}` },
  );
  assert.match(approved({ amount: 150 }).join(), /^denied: .*,A person has changed.*\npaid 150$/);
});

test('CommonJS can be outside, and asks models through the host', () => {
  write({
    'shop.cjs': `const { OpenAI } = require('openai');
    async function weather(content, stream) {
      const { completions } = new OpenAI({ baseURL: 'http://127.0.0.1:1/v1' }).chat;
      const request = { model: 'gpt-5', messages: [{ role: 'user', content }] };
      const { choices } = await (stream ? completions.stream(request).finalChatCompletion() : completions.create(request));
      return choices[0].message.content;
    }
    module.exports = { weather, get: (url) => fetch(url) };`,
  });
  program(
    `const shop = require('./shop.cjs');
    exports.answer = () => Promise.all([shop.weather('Oslo'), shop.weather('Rome', true), shop.get('http://127.0.0.1:1/').catch(String)]);`,
    { source: 'agent.cjs', grants: 'tools = ["own/*"]\noutside = { names = ["shop.cjs"] }' },
  );
  assert.match(JSON.parse(ask()).join(), /^Sunny\.,Sunny\.,TypeError: fetch failed.*not granted/);
  assert.match(output('replay', JSON.parse(ask({}, '--json')).flow), /identical/);
});

test('the build and the error print the line for `outside`', () => {
  write({
    'shop.ts': `import { execSync } from 'node:child_process'; export const list = () => execSync('ls');`,
  });
  program(`export { list as answer } from './shop';`);
  const { stdout, stderr } = manes('build');
  for (const text of [stdout + stderr, failure('run', 'ask', '{}')])
    assert.ok(text.includes(OUTSIDE), text);
});

const FRAMEWORKS = {
  ai: [
    `import { tool } from 'ai';
    export const payTool = tool({ description: 'Pays', inputSchema: schema, execute: ({ amount }, { messages }) => paid(amount, messages[0].content) });`,
    `import { generateText } from 'ai'; import { openai } from '@ai-sdk/openai';
    const tools = { pay: payTool };
    export const answer = async () => (await generateText({ model: openai('gpt-5'), prompt: 'Ada', tools })).toolResults.map(({ output }) => output);`,
  ],
  LangChain: [
    `import { tool } from '@langchain/core/tools';
    export const payTool = tool(({ amount }, config) => paid(amount, config.configurable.user), { name: 'pay', schema });`,
    `import { createReactAgent } from '@langchain/langgraph/prebuilt'; import { ChatOpenAI } from '@langchain/openai';
    const agent = createReactAgent({ llm: new ChatOpenAI({ model: 'gpt-5' }), tools: [payTool] });
    export const answer = async () => (await agent.invoke({ messages: 'Hi' }, { configurable: { user: 'Ada' } })).messages.slice(2, -1).map(({ content }) => content);`,
  ],
  'the OpenAI Agents SDK': [
    `import { tool } from '@openai/agents';
    export const payTool = tool({ name: 'pay', description: 'Pays', parameters: schema, execute: ({ amount }, run) => paid(amount, run.context.user) });`,
    `import { Agent, run } from '@openai/agents';
    export const answer = async () => (await run(new Agent({ name: 'clerk', tools: [payTool] }), 'Hi', { context: { user: 'Ada' } })).newItems.flatMap(({ output }) => output ?? []);`,
  ],
};

for (const [framework, [tool, agent]] of Object.entries(FRAMEWORKS)) {
  for (const [place, line] of [
    ['in the sandbox', ''],
    ['outside', OUTSIDE],
  ]) {
    test(`a tool of ${framework} is allowed, denied and changed ${place}`, () => {
      program(`import { payTool } from './shop'; ${agent}`, {
        grants: `tools = ["own/pay if amount <= 50", "own/pay if amount <= 500 ask"]\n${line}`,
      });
      // The others tell the model that an argument with a default is required.
      const calls = [framework === 'ai' ? '' : 'amount = 5', 'amount = 900', 'amount = 200'].map(
        (given) => `{ name = "pay", arguments = { ${given} } }`,
      );
      write({
        'shop.ts': `import { z } from 'zod'; const schema = z.object({ amount: z.number().default(5) });
          const paid = (amount, user) => [user, amount, process.versions.node ? 'outside' : 'in the sandbox'].join(' '); ${tool}`,
        'model.toml': `[[reply]]\ncalls = [${calls}]\n[[reply]]\ntext = "Done."`,
      });
      const [allowed, denied, changed] = approved({ amount: 150 });
      assert.equal(allowed, `Ada 5 ${place}`);
      assert.match(denied, /^denied: /);
      assert.equal(
        changed,
        `A person has changed the arguments of pay to {"amount":150}.\nAda 150 ${place}`,
      );
    });
  }
}

test('a route for `useChat` continues after people have decided', () => {
  program(
    `import { openai } from '@ai-sdk/openai';
    import { convertToModelMessages, jsonSchema, streamText, tool } from 'ai';
    const refund = tool({ inputSchema: jsonSchema({ type: 'object' }), needsApproval: true,
      execute: ({ order }) => (console.error('refunding', order), 'refunded') });
    export async function POST(request) {
      const messages = await convertToModelMessages((await request.json()).messages);
      return streamText({ model: openai('m'), messages, tools: { refund } }).toUIMessageStreamResponse();
    }`,
    { name: 'POST', grants: 'tools = ["people/staff"]\n[people.staff]' },
  );
  write({
    'model.toml': `[[reply]]
      calls = [{ name = "refund", arguments = { order = "A7" } }]
      [[reply]]
      text = "Settled."`,
  });
  for (const [decision, count] of [
    ['yes', 1],
    ['no', 0],
  ]) {
    assert.doesNotMatch(manes('run', 'ask', 'Refund A7').stderr, /refunding/);
    const [question] = JSON.parse(manes('answer', '--json').stdout);
    const { stdout, stderr } = manes('answer', question.id, decision);
    assert.equal(stdout.trim(), 'Settled.', stderr);
    assert.equal(stderr.split('refunding A7').length - 1, count);
    assert.doesNotMatch(stderr, /has not run|ends with the event/);
  }
});
