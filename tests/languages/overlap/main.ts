// Overlaps calls. The servers are in tests/tests/all/languages/overlap.rs.

import { Agent, CallError, config, emit } from 'manes';
import { sendAsync } from 'manes/http';
import { askAsync, Conversation } from 'manes/models';
import { available, callAsync } from 'manes/tools';

const agent = new Agent({ name: 'overlap', publishes: ['overlap.done'] });

const sleep = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms));

const page = async (path: string) => (await sendAsync(`${config('web')}/${path}`)).text();

const tool = (name: string) =>
  callAsync(name, { group: 'all' }).then(
    ({ text }) => text,
    (error: CallError) => error.code,
  );

agent.on('overlap.all', async () => {
  const delayed = sleep(20).then(() => page('all'));
  const calls = [tool('a/meet'), askAsync('default', 'all'), page('all'), delayed, tool('b/secret')];
  return emit('overlap.done', await Promise.all(calls));
});

agent.on('overlap.late', async () =>
  emit('overlap.done', await Promise.race([page('never'), sleep(50).then(() => 'late')])),
);

agent.on('overlap.turn', async () => {
  const first = new Conversation('', { tools: available() }).answer('blocking');
  const second = new Conversation('', { tools: available() }).answerAsync('awaited');
  return emit('overlap.done', [first, ...(await Promise.all([second, page('awaited')]))]);
});

export default agent;
