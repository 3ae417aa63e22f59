// Calls what version 0.3.0 added to the SDK for JavaScript.

import { Agent, emit } from 'manes';
import { sendAsync } from 'manes/http';
import * as memory from 'manes/memory';
import * as models from 'manes/models';
import * as relay from 'manes/relay';
import * as tools from 'manes/tools';

const agent = new Agent({
  name: 'javascript',
  version: '0.3.0',
  summary: 'Calls the additions',
  publishes: ['javascript.done'],
});

const body = (content) => ({ messages: [{ role: 'user', content }], max_tokens: 100 });
const after = (ms, value) => new Promise((resolve) => setTimeout(() => resolve(value), ms));

agent.on('javascript', { name: String }, async ({ name }, { user, thread }) => {
  const adder = new models.Conversation('You add numbers.', { tools: tools.available() });
  const [model, output, reply, conversation] = await Promise.all([
    models.askAsync('default', `Greet ${name}.`),
    tools.callAsync('toolbox/add', { a: 1, b: 2 }),
    models.completeAsync({ messages: [{ tag: 'user', val: 'Name a city.' }] }),
    adder.answerAsync('What is 1 plus 2?'),
  ]);
  const result = { user, thread, model, conversation };
  result.tool = output.data;
  result.complete = reply.turn.text;
  result.timer = await Promise.race([after(600_000, 'late'), after(1, 'early')]);
  result.http = await sendAsync('no address', { method: 'POST', json: 'tea' }).catch((error) => error.code);

  result.chat = relay.send('chat', body('Name a city.')).choices[0].message.content;
  const river = await relay.sendAsync('responses', { model: 'default', input: 'Name a river.' });
  result.responses = river.output[0].content[0].text;
  const options = { betas: ['lakes'] };
  result.messages = relay.send('messages', body('Name a lake.'), options).content[0].text;
  const chunks = [...relay.stream('chat', body('Count to three.'))];
  result.stream = chunks.map(({ choices }) => choices[0]?.delta.content ?? '').join('');

  memory.add('user/javascript/count');
  memory.add('user/javascript/count', -3);
  result.counter = memory.get('user/javascript/count')?.value;
  for (const drink of ['tea', 'coffee', 'milk', 'tea']) memory.addMember('thread/javascript/', drink);
  memory.removeMember('thread/javascript/', 'coffee');
  result.members = memory.members('thread/javascript/');
  return emit('javascript.done', result);
});

export default agent;
