// Calls every module of the SDK for JavaScript.

import { Agent, attempt, config, emit, log, optional, Reject, Retry } from 'manes';
import { send } from 'manes/http';
import * as memory from 'manes/memory';
import * as models from 'manes/models';
import * as schedules from 'manes/schedules';
import * as tasks from 'manes/tasks';
import * as tools from 'manes/tools';

const agent = new Agent({
  name: 'javascript',
  version: '0.2.0',
  summary: 'Calls every module',
  publishes: ['javascript.done', 'judge', 'auditor', 'tick'],
});

const schema = { type: 'object', required: ['city'], properties: { city: { type: 'string' } } };
const verdict = { ok: Boolean, why: String };

function download(url) {
  const response = send(url);
  if (!response.ok) throw new Retry(`status ${response.status}: ${response.text()}`, 1000);
  send(url, { method: 'POST', headers: { accept: 'text/plain' }, json: response.json() });
  const { body, headers } = send({ url, method: 'PUT', body: response.body });
  return emit('javascript.done', body, { contentType: headers['content-type'] });
}

agent.on('javascript', { name: String, url: optional(String) }, async ({ name, url }, event) => {
  if (!name) throw new Reject('the name is empty');
  if (url) return download(url);
  log.info('started', { topic: event.topic, source: event.source, attempt: attempt() });
  const result = { greeting: `${config('greeting', 'Ahoy')}, ${name}` };

  result.model = models.ask('default', `Greet ${name}.`);
  const chat = new models.Conversation('You add numbers.', { model: 'default', tools: tools.available() });
  result.chat = chat.answer('What is 1 plus 2?');
  const messages = [{ tag: 'user', val: 'Name a city.' }];
  const reply = models.complete({ messages, schema, maxTokens: 100, temperature: 0 });
  result.city = JSON.parse(reply.turn.text).city;

  result.tools = tools.available().map((tool) => tool.name);
  result.tool = tools.call('toolbox/add', { a: 1, b: 2 }).data;

  result.task = tasks.ask('judge', name, verdict).why;
  result.tasks = tasks.askAll('judge', [name, 'Bob'], verdict).map(({ ok }) => ok);
  result.passed = tasks.votes(['judge', 'auditor'], name, 2, ({ ok }) => ok, verdict).passed;
  const ids = tasks.start([emit('judge', 'Bob', { delayMs: 1 })]);
  result.waited = tasks.wait(ids, { need: 1, withinMs: 600_000 })[0].answer(verdict).why;
  tasks.cancel(ids);

  memory.put('agent/name', name, 0);
  const entry = memory.get('agent/name');
  result.memory = entry?.value;
  const key = memory.append('agent/notes/', 'green tea');
  result.notes = [...memory.scan('agent/notes/')].map((note) => note.value);
  result.hits = memory.search('agent/notes/', 'coffee', 5).length;
  memory.remove('agent/name', entry?.version);
  memory.remove(key);

  schedules.set({ name: 'tick', at: '30 8 * * 1-5', zone: 'Europe/Oslo', topic: 'tick', data: { city: 'Oslo' } });
  result.schedules = schedules.all().map((schedule) => schedule.name);
  schedules.remove('tick');
  result.left = schedules.all().length + [...memory.scan('agent/')].length;
  return emit('javascript.done', result, { extensions: { priority: 'low' } });
});

export default agent;
