// Calls what version 0.3.0 added to the SDK for TypeScript.

import { Agent, emit } from 'manes';
import type { CallError, Event } from 'manes';
import { sendAsync } from 'manes/http';
import * as memory from 'manes/memory';
import * as models from 'manes/models';
import * as relay from 'manes/relay';
import * as tools from 'manes/tools';

const agent = new Agent({
  name: 'typescript',
  version: '0.3.0',
  summary: 'Calls the additions',
  publishes: ['typescript.done'],
});

const body = (content: string): relay.Body => ({ messages: [{ role: 'user', content }], max_tokens: 100 });
const after = (ms: number, value: string) => new Promise((resolve) => setTimeout(() => resolve(value), ms));

agent.on('typescript', { name: String }, async ({ name }, { user, thread }: Event) => {
  const adder = new models.Conversation('You add numbers.', { tools: tools.available() });
  const [model, output, reply, conversation] = await Promise.all([
    models.askAsync('default', `Greet ${name}.`),
    tools.callAsync('toolbox/add', { a: 1, b: 2 }),
    models.completeAsync({ messages: [{ tag: 'user', val: 'Name a city.' }] }),
    adder.answerAsync('What is 1 plus 2?'),
  ]);
  const result: Record<string, unknown> = { user, thread, model, conversation };
  result.tool = output.data;
  result.complete = reply.turn.text;
  result.timer = await Promise.race([after(600_000, 'late'), after(1, 'early')]);
  result.http = await sendAsync('no address', { method: 'POST', json: 'tea' }).catch((error: CallError) => error.code);

  result.chat = relay.send('chat', body('Name a city.')).choices[0].message.content;
  const river = await relay.sendAsync('responses', { model: 'default', input: 'Name a river.' });
  result.responses = river.output[0].content[0].text;
  const options: relay.Options = { betas: ['lakes'] };
  result.messages = relay.send('messages', body('Name a lake.'), options).content[0].text;
  const chunks = [...relay.stream('chat', body('Count to three.'))];
  result.stream = chunks.map(({ choices }) => choices[0]?.delta.content ?? '').join('');

  memory.add('user/typescript/count');
  memory.add('user/typescript/count', -3);
  result.counter = memory.get('user/typescript/count')?.value;
  for (const drink of ['tea', 'coffee', 'milk', 'tea']) memory.addMember('thread/typescript/', drink);
  memory.removeMember('thread/typescript/', 'coffee');
  result.members = memory.members('thread/typescript/');
  return emit('typescript.done', result);
});

export default agent;
