// `keep`: what a program has changed comes back in the next event of its thread.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { manes, program } from './project.js';

const grants = 'memory = ["thread/*"]\nkeep = ["variables", "files"]';

function turn(text, thread) {
  const { status, stdout, stderr } = manes('run', 'ask', text, '--thread', thread);
  assert.equal(status, 0, stdout + stderr);
  return { answer: stdout.trimEnd(), warnings: stderr.match(/warning: .*/g) ?? [] };
}

test('a chat for the terminal continues without its greeting, and with its new prompt', () => {
  const chat = (prompt) =>
    program(
      `import { createInterface } from 'node:readline/promises';
      async function main() {
        const terminal = createInterface({ input: process.stdin });
        let said: object[] = [{ content: '${prompt}' }]
        console.log('Welcome');
        while (true) {
          const content = await terminal.question('> ');
          said = [...said, { content }];
          console.log(said.map(({ content }: any) => content).join('|'));
        }
      }
      main();`,
      { name: '__main__', grants },
    );
  chat('old');
  assert.deepEqual(turn('one', 'a'), { answer: 'Welcome\nold|one', warnings: [] });
  chat('new');
  assert.deepEqual(turn('two\nlines', 'a'), { answer: 'new|one|two\nlines', warnings: [] });
  assert.equal(turn('other', 'b').answer, 'Welcome\nnew|other');
});

test('each event answers one question of a form, and then the chat', () => {
  program(
    `import { createInterface } from 'node:readline/promises';
    const terminal = createInterface({ input: process.stdin });
    const name = await terminal.question('Name? ');
    const said = [];
    for (let text; (text = await terminal.question('You: ')) !== 'bye'; ) console.log(name, said.push(text));
    console.log('Bye');`,
    { name: '__main__', grants },
  );
  const turns = ['Ada', 'a', 'b', 'bye', 'Bo', 'c'].map((text) => turn(text, 'g'));
  assert.deepEqual(
    turns.map(({ answer }) => answer),
    ['You:', 'Ada 1', 'Ada 2', 'Bye', 'You:', 'Bo 1'],
  );
  assert.match(turns[0].warnings.join(), /has answered the first question of the script: Name\?$/);
  assert.deepEqual(turns[2].warnings, []);
});

test('an app that starts its own server gets its request, and `input` must pass the text on', () => {
  program(
    `import { serve } from '@hono/node-server';
    export const app = { fetch: async (request) => new Response(await request.text()) };
    serve({ fetch: app.fetch, port: 3000 });`,
    { name: 'app', grants: 'route = "POST /chat"\ninput = { message = "{txt}" }' },
  );
  const { answer, warnings } = turn('hi', 'h');
  assert.equal(answer, '{"message":"{txt}"}');
  assert.match(warnings.join(), /does not get the text/);
});

const SESSIONS = `import { appendFileSync, readFileSync } from 'node:fs';
  class Session { turns = new Set(); since = new Date(0); }
  const sessions = new Map<string, Session>();
  let client;
  export function answer(text: string) {
    client ??= new AbortController();
    if (!sessions.has('ada')) sessions.set('ada', new Session());
    const session = sessions.get('ada');
    session.turns.add(text);
    appendFileSync('log.txt', text);
    return [session instanceof Session, +session.since, ...session.turns, readFileSync('log.txt')].join(' ');
  }`;

test('a function keeps its collections and files, and names what it cannot keep', () => {
  program(SESSIONS, { grants });
  turn('a', 'c');
  const { answer, warnings } = turn('b', 'c');
  assert.equal(answer, 'true 0 a b ab');
  assert.equal(warnings.length, 1);
  assert.match(warnings[0], /without the change of `agent.ts:client`/);
});

test('state is found in closures and classes, and an object stays one object', () => {
  program(
    `const makeLog = () => { const said: string[] = []; return { add: (text) => said.push(text), all: () => said.join('') }; };
    const [one, other] = [makeLog(), makeLog()];
    class Desk { static count = 0; #notes = []; note(text) { this.#notes.push(text); } }
    const { all } = { all: new Map() }, desk = new Desk(), guarded = new Proxy(new Map(), {});
    let current;
    export function answer(text: string) {
      if (!current) all.set('only', (current = []));
      current.push(text), one.add(text), other.add(text + text), desk.note(text);
      return [all.get('only').join(''), one.all(), other.all(), ++Desk.count].join(' ');
    }`,
    { grants },
  );
  const { answer, warnings } = ['a', 'b', 'c'].map((text) => turn(text, 'e')).at(-1);
  assert.equal(answer, 'abc abc aabbcc 3');
  assert.deepEqual(warnings, []);
});

test('what the program loads from its own file is not changed twice', () => {
  program(
    `import { existsSync, readFileSync, writeFileSync } from 'node:fs';
    const todo = existsSync('todo.json') ? JSON.parse(readFileSync('todo.json', 'utf8')) : [['A'], ['B']];
    export function answer(text: string) {
      todo.push([text]);
      if (text === text.toUpperCase()) todo.shift();
      writeFileSync('todo.json', JSON.stringify(todo));
      return todo.join('');
    }`,
    { grants },
  );
  assert.deepEqual(['C', 'd', 'E'].map((text) => turn(text, 'f')).at(-1), {
    answer: 'CdE',
    warnings: [],
  });
});

test('without `keep`, it says what it forgets', () => {
  program(SESSIONS);
  const warnings = turn('a', 'd').warnings.join('\n');
  assert.match(warnings, /forgets what it has added to `agent.ts:sessions`/);
  assert.match(warnings, /log.txt.*keep = \["files"\]/);
});

test('a session keeps its fulfilled promises, but a setup runs again', () => {
  program(
    `let ready;
    class Desk {
      sessions = {};
      async answer(text) {
        await (ready ??= (async () => void (globalThis.sign = '+'))());
        const session = (this.sessions.ada ??= { tail: Promise.resolve([]) });
        return (await (session.tail = session.tail.then((said) => [...said, text]))).join(sign);
      }
    }`,
    { name: 'new Desk().answer', grants },
  );
  const { answer, warnings } = ['a', 'b', 'c'].map((text) => turn(text, 'i')).at(-1);
  assert.equal(answer, 'a+b+c');
  assert.match(warnings.join(), /^[^,]*`agent.ts:ready`, [^,]*$/);
});

test('a question after a write warns with a way on, and the thread continues', () => {
  program(
    `import { writeFileSync } from 'node:fs';
    import { createInterface } from 'node:readline/promises';
    const terminal = createInterface({ input: process.stdin });
    writeFileSync('topic.txt', await terminal.question('Topic? '));
    await terminal.question('Period? ');`,
    { name: '__main__', grants },
  );
  const cause = /cannot answer "Period\?".*takes all answers/;
  assert.match(turn('tea', 'j').warnings.join(), cause);
  assert.match(turn('coffee', 'j').warnings.join(), cause);
});

test('a new object of closures is kept, unless its factory also acts', () => {
  program(
    `function queueOf(name: string) {
      let count = 0;
      const items = [];
      return { items, add(item) { items.push(item); return name + (count += 1) } }
    }
    function loudOf() { const said = console.log('made'); return { get: () => said }; }
    const queues = new Map(), louds = [];
    export function answer(text: string) {
      if (!queues.has('q')) queues.set('q', queueOf(text));
      return [queues.get('q').add(text), queues.get('q').items, louds.push(loudOf())].join();
    }`,
    { grants },
  );
  const say = (text) => manes('run', 'ask', text, '--thread', 'closures');
  assert.match(say('a').stderr, /without the change of `agent.ts:louds`/);
  assert.equal(say('b').stdout.trim(), 'a2,a,b,1');
});
