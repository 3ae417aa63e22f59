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
    .map(({ rank: _rank, about: _about, ...entry }) => entry);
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
  const { obstacles, ...needs } = look(files, 'survey', 'agent.ts', 'graph');
  assert.deepEqual(needs, {
    texts: ['openai:house'],
    packages: ['@langchain/langgraph', '@ai-sdk/openai', 'pg', 'missing-mcp-client'],
    variables: ['REGION', 'MODEL'],
    urls: ['https://shop.test/orders/', 'https://bank.test/mcp'],
    has_own_address: false,
    remembers: true,
    keep: [],
    uses_store: true,
    asks: true,
    mcp: { files: { command: ['npx', 'files'] }, bank: { url: 'https://bank.test/mcp' } },
  });
  assert.equal(obstacles.length, 3);
  assert.match(obstacles[2], /outside = \{ names = \["tools.js"\] \}$/);
  assert.match(obstacles[0], /^tools\.js:1: pg cannot work.*sockets/);
  assert.match(obstacles[1], /^tools\.js:2: .*npm install missing-mcp-client$/);
  assert.throws(() => look({ 'a.ts': '\nconst = 1;' }, 'entries', 'a.ts'), /a\.ts:2/);
});
