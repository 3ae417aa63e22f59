// The top level of a program runs once for each deployment, unless the program could tell.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ask, manes, program, write } from './project.js';

// All programs import the same libraries, so that they share one component.
const IMPORTS = `import 'dotenv/config'; import late from 'late'; import fs from 'node:fs'; import { attempt, log } from 'manes';
  import { AsyncLocalStorage } from 'node:async_hooks'; import { available } from 'manes/tools';
  void [late, fs, attempt, AsyncLocalStorage, available];`.replaceAll('\n', '');
write({
  'node_modules/late/package.json': '{}',
  'node_modules/late/index.js': 'module.exports = process.env.GRANTED;',
});

/** Returns why the top level runs in each event, if it does. */
function reason() {
  const { status, stdout, stderr } = manes('build');
  assert.equal(status, 0, stderr);
  return (stdout + stderr).match(/runs again for each event, because (.*)/)?.[1];
}

test('an event sees the same with a prepared start as without one', () => {
  write({ 'prompt.txt': 'Be brief.' });
  const [prepared, usual] = ['', 'Date.now();'].map((obstacle) => {
    program(`${IMPORTS} ${obstacle}
      const seen = [late, await fs.promises.readFile('prompt.txt', 'utf8')];
      console.log('said one'); log.warn('said two'); process.stdout.write('said thr');
      let jobs = 0;
      (async () => { while (jobs < 50) jobs += await 1; seen.push(Date.now() > 0); })();
      setTimeout(() => seen.push('timer'), 5);
      export async function answer() {
        console.log('ee');
        seen.push(jobs);
        await new Promise((resolve) => setTimeout(resolve, 10));
        return { seen, id: crypto.randomUUID() + Math.random() };
      }`);
    assert.equal(reason(), obstacle ? 'agent.ts:1 reads the clock' : undefined);
    const { stdout, stderr } = manes('run', 'ask', '{}', '-v');
    assert.match(stderr, /said one[^]*said two[^]*said three/);
    assert.notEqual(JSON.parse(stdout).id, JSON.parse(ask()).id);
    return JSON.parse(stdout).seen;
  });
  assert.deepEqual(prepared, usual);
  assert.match(String(prepared), /^yes,Be brief\.,\d,true,timer$/);
});

test('the entry keeps the async context of the top level, and a factory runs in each event', () => {
  program(
    `${IMPORTS} const storage = new AsyncLocalStorage(); storage.enterWith('kept');
    export function make() { const began = Date.now(); return () => began > 0 && storage.getStore(); }`,
    { name: 'make()' },
  );
  assert.equal(reason(), undefined);
  assert.equal(ask(), 'kept');
});

test('the build names the line that needs an event, even if the program hides the exception', () => {
  for (const [line, deed] of [
    ['try { Math.random(); } catch {}', 'draws a random value'],
    ['crypto.randomUUID();', 'draws a random value'],
    ['await Promise.resolve().then(() => new Date()).catch(() => {});', 'reads the clock'],
    ['fetch("data:,a").catch(() => {});', 'sends a request'],
    ['await new Promise((resolve) => setTimeout(resolve));', 'waits for a timer or for input'],
    ['attempt();', 'reads the number of the attempt'],
    ['available();', "calls the host's `available`"],
  ]) {
    program(`${IMPORTS}\n${line}\nexport const answer = () => 'fine';`);
    assert.equal(reason(), `agent.ts:2 ${deed}`);
  }
  assert.equal(ask(), 'fine');
});

test('scripts and programs with `keep` start as before', () => {
  const code = `${IMPORTS} const text = process.argv[2]; export const answer = () => console.log(text);`;
  program(`${code} answer();`, { name: '__main__' });
  assert.equal(ask('one'), 'one');
  program(code, { grants: 'args = ["{text}"]' });
  assert.equal(reason(), 'agent.ts runs as a script');
  assert.equal(ask('two'), 'two');
  program(code, { grants: 'keep = ["files"]\nmemory = ["thread/*"]' });
  assert.equal(reason(), 'it has `keep`');
});

test('the usual libraries allow it, and each thread still has its own state', () => {
  const code = `import OpenAI from 'openai'; import Anthropic from '@anthropic-ai/sdk'; import { z } from 'zod';
    import { Agent } from '@openai/agents'; import { ToolLoopAgent } from 'ai'; import { openai } from '@ai-sdk/openai';
    import { InMemoryStore, MemorySaver } from '@langchain/langgraph'; import { tool } from '@langchain/core/tools';
    import { createReactAgent } from '@langchain/langgraph/prebuilt'; import { ChatOpenAI } from '@langchain/openai';
    new OpenAI(); new Anthropic(); new Agent({ name: 'a' }); new ToolLoopAgent({ model: openai('m') });
    const [store, tools] = [new InMemoryStore(), [tool(() => '', { name: 'look', schema: z.object({}) })]];
    const graph = createReactAgent({ llm: new ChatOpenAI(), prompt: 'Hi', tools, store, checkpointer: new MemorySaver() });
    export const answer = async (text) =>
      (await graph.invoke({ messages: text }, { configurable: { thread_id: '1' } })).messages.map((one) => one.text).join();`;
  const grants = 'memory = ["thread/*"]';
  program(code, { grants });
  assert.equal(reason(), undefined);
  assert.equal(ask('é😀', '--thread', 'a'), 'é😀,Sunny.');
  assert.equal(ask('two', '--thread', 'b'), 'two,Sunny.');
  assert.equal(ask('three', '--thread', 'a'), 'é😀,Sunny.,three,Sunny.');
  program(`${code}\nawait store.put(['notes'], 'a', {});`, { grants });
  assert.equal(reason(), 'agent.ts:10 uses the state of a thread or a user');
});

test('no job runs after a factory has called process.exit', () => {
  program(
    `${IMPORTS} export function make() { queueMicrotask(() => console.log('went on')); process.exit(); }`,
    { name: 'make()' },
  );
  assert.equal(reason(), undefined);
  const { stderr } = manes('run', 'ask', '{}', '-v');
  assert.match(stderr, /has called process\.exit/);
  assert.doesNotMatch(stderr, /went on/);
});
