// What `manes new` learns about a project. These tests need the toolchain, but build nothing.

import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { folder, toolchain, write } from './project.js';

const script = fileURLToPath(new URL('../../../sdk-guest/js/build/survey.js', import.meta.url));
let count = 0;

function look(files, ...question) {
  const project = `project-${(count += 1)}`;
  write(
    Object.fromEntries(Object.entries(files).map(([path, text]) => [join(project, path), text])),
  );
  const options = { cwd: join(folder, project), stdio: 'pipe' };
  return JSON.parse(execFileSync(process.execPath, [script, toolchain(), ...question], options));
}

/** Returns the entries of the best rank, without what is meant for readers. */
function best(files) {
  const entries = look(files, 'entries');
  return entries
    .filter(({ rank }) => rank === entries[0].rank)
    .map(({ rank: _rank, about: _about, survey: _survey, ...entry }) => entry);
}

const GRAPHS = `import { Annotation, MessagesAnnotation, StateGraph } from '@langchain/langgraph';`;

test('a graph is the entry, and neither its nodes nor its subgraphs', () => {
  const files = {
    'tsconfig.json': '{ "compilerOptions": { "paths": { "@/*": ["./src/*"] } } }',
    'src/inner.ts': `${GRAPHS} export const inner = new StateGraph(MessagesAnnotation).compile();
      export const run = async (state) => state;`,
    'src/graph.ts': `${GRAPHS} import { inner, run } from '@/inner.js';
      const State = Annotation.Root({ notes: Annotation<string[]>(), topic: Annotation<string> });
      const builder = new StateGraph(State).addNode('a', inner).addNode('b', run);
      export const graph = builder.compile();
      graph.name = 'Research';`,
    'src/graph.test.ts': 'export const answer = (text) => text;',
  };
  assert.deepEqual(best(files), [
    { source: 'src/graph.ts', function: 'graph', input: { topic: '{text}' } },
  ]);
  assert.deepEqual(
    look(files, 'entries').map((entry) => entry.function),
    ['graph', 'inner', 'builder'],
  );
});

test('each usual kind of entry is found', () => {
  for (const [source, code, expected] of [
    [
      'a.ts',
      `${GRAPHS} export async function make(config) { return new StateGraph(MessagesAnnotation).compile(); }`,
      { function: 'make()' },
    ],
    [
      'a.ts',
      `import { Agent as A } from '@openai/agents'; const inner = new A({}); export default new A({ handoffs: [inner] });`,
      { function: 'default' },
    ],
    [
      'a.cjs',
      `const { ToolLoopAgent } = require('ai'); module.exports = { clerk: new ToolLoopAgent({}) };`,
      { function: 'clerk' },
    ],
    [
      'a.ts',
      `import { createAgent } from 'langchain'; export const agent = createAgent({}); export const answer = (text: string) => agent.invoke(text);`,
      { function: 'answer' },
    ],
    [
      'a.ts',
      'class Clerk { generate(text) {} } export const clerk = new Clerk();',
      { function: 'clerk.generate' },
    ],
    [
      'app/(shop)/api/chat/route.ts',
      'export async function POST(request) { const { messages } = await request.json(); }',
      { function: 'POST', route: 'POST /api/chat' },
    ],
    [
      'a.ts',
      `import { Hono } from 'hono'; const app = new Hono(); app.post('/ask', async (c) => { const { sessionId, question } = await c.req.json(); }); export default app;`,
      {
        function: 'default',
        route: 'POST /ask',
        input: { sessionId: '{thread}', question: '{text}' },
      },
    ],
    [
      'app/api/chat/route.ts',
      `const DEFAULT_MODEL = 'small'; export async function POST(request) { const { messages, modelId } = await request.json(); }`,
      {
        function: 'POST',
        route: 'POST /api/chat',
        input: { messages: '{messages}', modelId: 'small' },
      },
    ],
    [
      'a.ts',
      'export const runAgent = async ({ turns = 3, userMessage }) => userMessage;',
      { function: 'runAgent', input: { userMessage: '{text}' } },
    ],
    [
      'a.ts',
      'function lines(text) {} export function main() { lines(process.argv[2]); } main();',
      { function: '__main__' },
    ],
    [
      'a.ts',
      `import { Agent, run } from '@openai/agents'; import { createInterface } from 'node:readline/promises';
      const desk = new Agent({}); async function chat() { for (;;) await run(desk, await createInterface(process.stdin).question('>')); } chat();`,
      { function: 'desk' },
    ],
    [
      'a.js',
      `import { parseArgs } from 'node:util'; console.log(parseArgs({ options: { debug: {}, task: {} } }));`,
      { function: '__main__', args: ['--task={text}'] },
    ],
  ]) {
    assert.deepEqual(best({ [source]: code }), [{ source, ...expected }], code);
  }
  assert.deepEqual(
    best({ 'a.ts': `import dotenv from 'dotenv'; dotenv.config(); export const limit = 3;` }),
    [],
  );
});

test('a script wins over the function that it gives tools, and keeps its file', () => {
  const files = {
    'package.json': '{ "scripts": { "start": "tsx index.ts" } }',
    'index.ts': `import { runAgent } from './agent'; const all = await runAgent({ text: process.argv[2], tools: [1] });`,
    'agent.ts': `import 'lowdb/node'; export const runAgent = async ({ text, tools }) => text;`,
  };
  assert.deepEqual(best(files), [{ source: 'index.ts', function: '__main__' }]);
  assert.deepEqual(look(files, 'survey', 'index.ts', '__main__').keep, ['files']);
});

test('a survey follows imports, and reports all obstacles at once', () => {
  const files = {
    'node_modules/pg/package.json': '{}',
    'agent.ts': `${GRAPHS} import { Row } from 'only-types'; import './tools.js';
      import { openai } from '@ai-sdk/openai'; import { MODEL } from './settings.js';
      const count = (row: Row, { store }) => [openai(MODEL), fetch(\`https://shop.test/orders/\${row}\`)];
      export const graph = new StateGraph(MessagesAnnotation).addNode('count', count).compile({ interruptBefore: ['count'] });`,
    'settings.ts': `// process.env.COMMENT
      const { REGION } = process.env; export const MODEL = process.env.MODEL ?? 'house';`,
    'tools.js': `import pg from 'pg';
      import 'missing-mcp-client';
      connect({ Files: { command: 'npx', args: ['files'] }, bank: { url: new URL('https://bank.test/mcp') } });`,
  };
  const {
    obstacles,
    native_obstacles: natively,
    native_reasons: reasons,
    ...needs
  } = look(files, 'survey', 'agent.ts', 'graph');
  assert.deepEqual(needs, {
    texts: ['openai:house'],
    packages: ['@langchain/langgraph', '@ai-sdk/openai', 'pg', 'missing-mcp-client'],
    variables: ['REGION', 'MODEL'],
    urls: ['https://shop.test/orders/', 'https://bank.test/mcp'],
    has_own_address: false,
    key_variables: [],
    remembers: true,
    keep: [],
    changed: [],
    uses_store: true,
    asks: true,
    mcp: { files: { command: ['npx', 'files'] }, bank: { url: 'https://bank.test/mcp' } },
  });
  assert.equal(obstacles.length, 3);
  assert.match(obstacles[2], /outside = \{ names = \["tools.js"\] \}$/);
  assert.match(obstacles[0], /^tools\.js:1: pg cannot work.*sockets/);
  assert.match(obstacles[1], /^tools\.js:2: .*npm install missing-mcp-client$/);
  assert.deepEqual(reasons, [
    'tools.js:1: pg opens sockets',
    'tools.js:2: missing-mcp-client is not known to work in the sandbox',
  ]);
  assert.match(
    natively.join('\n'),
    /^.*npm install missing-mcp-client\n.*pg opens sockets.*`connect`.*$/,
  );
  assert.throws(() => look({ 'a.ts': '\nconst = 1;' }, 'entries', 'a.ts'), /a\.ts:2/);
});

test('a route is found through routers and controllers, and in a script that starts its server', () => {
  const express = `import express from 'express';`;
  const post = `post('/chat', (req, res) => res.json(req.body.message))`;
  for (const [files, name, path] of [
    [
      {
        'a.js': `${express} const app = express(); app.${post}; export const server = app.listen(0);`,
      },
      'app',
      '/chat',
    ],
    [
      {
        'a.js': `${express} async function start() { const app = express(); app.${post}; app.listen(0); } start();`,
      },
      '__main__',
      '/chat',
    ],
    [
      {
        'a.js': `const app = require('./app'); require('http').createServer(app).listen(0);`,
        'app.js': `const app = require('express')(); app.use('/api', require('./routes')); module.exports = app;`,
        'routes.js': `const router = require('express').Router(); const desk = require('./desk');
          router.post('/login', desk.login); router.route('/chat/:threadId').post(guarded(desk.talk)); module.exports = router;`,
        'desk.js':
          'exports.login = (req, res) => {}; exports.talk = (req, res) => { const { message } = req.body ?? {}; };',
      },
      '__main__',
      '/api/chat/{thread}',
    ],
    [
      {
        'a.js': `import http from 'node:http'; http.createServer(async (req, res) => {
          if (req.method === 'POST' && req.url === '/ask') res.end((await readJson(req)).message); }).listen(0);`,
      },
      '__main__',
      '/ask',
    ],
    [
      {
        'a.js': `import { Hono } from 'hono'; const inner = new Hono().post('/', (c) => c.req.valid('json').message);
          const app = new Hono().basePath('/v1'); app.route('/ask', inner); serve({ fetch: app.fetch });`,
      },
      'app',
      '/v1/ask',
    ],
    [
      {
        'a.js': `import Fastify from 'fastify'; const app = Fastify();
          app.register(async (fastify) => fastify.${post}, { prefix: '/v1' }); app.listen();`,
      },
      'app',
      '/v1/chat',
    ],
  ]) {
    const expected = {
      source: 'a.js',
      function: name,
      route: `POST ${path}`,
      input: { message: '{text}' },
    };
    assert.deepEqual(best(files), [expected]);
  }
});

test('an expression reaches into an object, or passes several arguments', () => {
  const graph = 'new StateGraph(MessagesAnnotation).compile()';
  for (const [code, name, input] of [
    [
      `class Desk { constructor() { this.graph = this.build(); } build() { return ${graph}; } }`,
      'new Desk().graph',
    ],
    [
      `export class Desk { graph = ${graph}; ask(question) { return this.graph.invoke(question); } }`,
      'new Desk().ask',
    ],
    [
      'export class Desk { private constructor(a) {} static async create() {} run(query): void; run(query) {} }',
      '(await Desk.create()).run',
    ],
    [
      'export class Desk { chat(text, userId) {} }',
      '({ agent: new Desk(), ask({ text, userId }) { return this.agent.chat(text, userId); } }).ask',
      { text: '{text}', userId: '{user}' },
    ],
    ...['history', 'messages'].map((list) => [
      `export function runAgent(text, ${list} = []) {}`,
      `async ({ text, ${list} }) => runAgent(text, ${list})`,
      { text: '{text}', [list]: '{history}' },
    ]),
    [
      'export function callAgent(threadId, query, tries = 1) {}',
      'async ({ threadId, query }) => callAgent(threadId, query)',
      { threadId: '{thread}', query: '{text}' },
    ],
    [
      `const DEFAULT_MODEL = 'small'; type Turn = { query: string; model: string; tries?: number };
      export function runAgentOnce(turn: Turn) {}`,
      'runAgentOnce',
      { query: '{text}', model: 'small' },
    ],
  ]) {
    assert.deepEqual(best({ 'a.ts': GRAPHS + code }), [
      { source: 'a.ts', function: name, ...(input && { input }) },
    ]);
  }
});

test('only what the sandbox may not hold is a reason for the native mode', () => {
  const reasons = (code) =>
    look({ 'a.js': `${code}; export const answer = (text) => text;` }, 'entries')[0].survey
      .native_reasons;
  assert.deepEqual(reasons(`${GRAPHS} import 'node:path'; import 'dotenv/config'`), []);
  const found = reasons(
    `import 'cheerio'; import 'express'; import 'https'; import 'child_process'; new Intl.Collator()`,
  );
  assert.deepEqual(
    found.map((reason) => reason.split(' ')[1]),
    ['express', 'node:https', 'node:child_process', 'Intl', 'cheerio'],
  );
});

test('a program with SQLite or a shell keeps its files', () => {
  for (const name of ['node:sqlite', 'child_process']) {
    const files = { 'index.ts': `import used from '${name}';\nconsole.log(used);` };
    assert.deepEqual(look(files, 'survey', 'index.ts', '__main__').keep, ['files']);
  }
});

test('a command gets the arguments for its chat, or else for a text', () => {
  const head = `import { program } from 'commander'; import yargs from 'yargs'; import prompts from 'prompts';`;
  const chat = `async () => { while ((await prompts({})).line !== 'exit'); }`;
  for (const [code, args] of [
    [`program.argument('[prompt]').action(work); program.parse();`, ['{text}']],
    [`program.argument('[prompt]').action(${chat}); program.parse();`, []],
    [`program.option('-i, --interactive').action(${chat}); program.parse();`, ['--interactive']],
    [
      `program.command('ask <text>'); program.command('chat').action(${chat}); program.parse();`,
      ['chat'],
    ],
    [`yargs(process.argv).command('init').command('ask <text>').argv;`, ['ask', '{text}']],
  ]) {
    assert.deepEqual(best({ 'a.js': head + code }), [
      { source: 'a.js', function: '__main__', args },
    ]);
  }
});

test('the chat that the package starts wins over its parts and over experiments', () => {
  const files = {
    'package.json': '{ "bin": "bin/desk.js" }',
    'bin/desk.js': `import '../dist/talk.js';`,
    'src/talk.ts': `import { confirm, input } from '@inquirer/prompts'; import { chat } from './model';
      class Desk { async run() { while (await confirm(await chat([await input()]))); } } new Desk().run();`,
    'src/model.ts': `import 'openai'; export const chat = async (messages) => messages;`,
    'src/old.ts': `${GRAPHS} export const graph = new StateGraph(MessagesAnnotation).compile();`,
  };
  const [{ source, survey }, ...others] = look(files, 'entries');
  assert.deepEqual([source, survey.keep, survey.asks], ['src/talk.ts', ['variables'], true]);
  assert.ok(others.find((entry) => entry.function === 'chat').is_unlikely);
});

test("a route's fields come from the schema of its controller", () => {
  const code = `import express from 'express'; const app = express();
    const Body = z.object({ message: z.string(), history: z.any() });
    class Desk { talk(req, res) { answer(Body.parse(req.body)); } } const desk = new Desk();
    app.post('/chat', (req, res) => desk.talk(req, res));`;
  assert.deepEqual(best({ 'a.js': code })[0].input, { message: '{text}', history: '{history}' });
});

test('a model belongs to the provider at the address of its client', () => {
  const code = `import OpenAI from 'openai'; const MODEL = 'openai/gpt-oss-20b';
    new OpenAI({ apiKey: process.env.LLM_KEY, baseURL: process.env.LLM_URL ?? 'https://api.groq.com/openai/v1' });`;
  const survey = (settings) =>
    look({ 'a.js': code, '.env': settings }, 'survey', 'a.js', '__main__');
  const { texts, has_own_address: isOwn, key_variables: keys } = survey('');
  assert.deepEqual([texts, isOwn, keys], [['groq:openai/gpt-oss-20b'], false, ['LLM_KEY']]);
  assert.ok(survey('LLM_URL=https://gateway.test/v1').has_own_address);
});

/** Returns the survey of a script. */
const surveyOf = (code, files = {}) => look({ 'a.js': code, ...files }, 'survey', 'a.js', '__main__');
const GROQ = `'https://api.groq.com/openai/v1'`;

test('a setting or a call of a client names a model, and those with a provider come first', () => {
  const code = `import { google } from '@ai-sdk/google'; import { togetherai } from '@ai-sdk/togetherai';
    import { ChatMistralAI } from '@langchain/mistralai'; import { openrouter } from '@openrouter/ai-sdk-provider';
    import 'ai'; log('other-1');
    const MODEL_ID = 'a-1'; const model = 'word'; this.modelName = 'a-2';
    google('b'); togetherai.chat('b'); togetherai.chat('c'); openrouter('openrouter/auto');
    const chat = new ChatMistralAI({ modelName: 'd' }); chat.invoke('hello');
    google('a whole sentence'); google('whisper'); google('gemini:e');`;
  const called = ['gemini:b', 'together:c', 'openrouter/auto', 'gemini:e', 'mistral:d'];
  assert.deepEqual(surveyOf(code).texts, [...called, 'a-1', 'a-2', 'other-1']);
});

test('an address counts more than the package of a client', () => {
  const code = `import { createOpenAI } from '@ai-sdk/openai'; import { ChatOpenAI } from '@langchain/openai';
    createOpenAI({ baseURL: ${GROQ} })('a');
    new ChatOpenAI({ model: 'b', configuration: { baseURL: 'https://api.x.ai/v1' } });
    connect({ model: 'c-1', basePath: 'https://api.deepseek.com' });`;
  const { texts, has_own_address: isOwn } = surveyOf(code);
  assert.deepEqual([texts, isOwn], [['groq:a', 'xai:b', 'deepseek:c-1'], true]);
});

test('a bare model gets the only provider, unless its name suffices', () => {
  for (const [code, expected] of [
    [`import 'groq-sdk'`, 'groq:m-1'],
    [`fetch(${GROQ})`, 'groq:m-1'],
    [`import 'groq-sdk'; import 'ollama'`, 'm-1'],
    [`import 'groq-sdk'; import 'openai'`, 'm-1'],
    [`import 'groq-sdk'; import 'ai'`, 'm-1'],
    [`import '@anthropic-ai/sdk'`, 'm-1'],
    [`import 'openai'; client.baseURL = 'https://api.openai.com/v1'`, 'openai:m-1'],
  ])
    assert.deepEqual(surveyOf(`${code}; const model = 'm-1';`).texts, [expected], code);
});

test('a variable comes from .env, then from its default, then from .env.example', () => {
  const code = `const aModel = env.MODEL_A ?? 'a-2', bModel = env.MODEL_B ?? 'b-2', cModel = env.MODEL_C;`;
  const files = { '.env': 'export MODEL_A="a-1"', '.env.example': 'MODEL_A=a-3\nMODEL_B=b-3\nMODEL_C=c-3' };
  assert.deepEqual(surveyOf(code, files).texts, ['a-1', 'b-2', 'c-3', 'a-2']);
});

test('only the addresses and keys of model clients count', () => {
  const code = `import OpenAI from 'openai'; import axios from 'axios'; import './shop.js';
    axios.create({ baseURL: 'https://shop.test', apiKey: process.env.SHOP_KEY });
    const client = new OpenAI({ apiKey: process.env.ONE ?? process.env.TWO });
    const { baseURL } = client; log(client.baseURL);`;
  const survey = (more) => surveyOf(code + more, { 'shop.js': `connect({ baseURL: 'https://shop.test' });` });
  const { has_own_address: isOwn, key_variables: keys } = survey('');
  assert.deepEqual([isOwn, keys], [false, ['ONE', 'TWO']]);
  assert.ok(survey(`client.baseURL = 'https://gateway.test';`).has_own_address);
  assert.ok(survey('new AzureOpenAI();').has_own_address);
});

test('a guessed field is a step for the user, and such a webhook is no likely entry', () => {
  const code = `import express from 'express'; const app = express();
    app.post('/sms', (req, res) => answer(req.body.From));
    app.post('/plan', (req, res) => answer(req.body.city));`;
  const [{ route, steps }] = best({ 'a.js': code });
  assert.equal(route, 'POST /plan');
  assert.match(steps[0], /check that `city`/);
});
