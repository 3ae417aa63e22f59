// Unchanged clients talk to a host behind nginx, with chat tokens: `./justw front-ends`.
//
// GRAPH=python or GRAPH=typescript replaces the role by a graph, whose libraries `./justw frameworks` installs.
// SHOTS names a folder for screenshots, MANES_BINARY another binary, and PATIENCE the seconds of each wait.

import assert from 'node:assert/strict';
import { after, it } from 'node:test';
import { browser, open } from './browser.mjs';
import { clients, python } from './clients.mjs';
import { held, INTERNAL, refunds } from './mock.mjs';
import { chatToken, close, GRAPH, PATIENCE_MS, staff, until } from './site.mjs';

after(() => browser.close().then(close));
const test = (name, body, skip) => it(name, { skip, timeout: 2 * PATIENCE_MS }, body);

const WAITING = '[This request waits for a person.]';
const HOOKS = ['useChat', 'useStream'];
const pages = Object.fromEntries(HOOKS.map((hook) => [hook, (user) => open(user, { hook })]));
const saw = (answer, words) => assert.match(answer, new RegExp(`^Answer \\d+: I saw ${words}\\.$`));
const question = (user) =>
  until(async () => (await staff('/decisions')).find((each) => each.user === user));
const approve = ({ activation, id }) =>
  staff(`/decisions/${activation}`, { decision: 'approve', question: id });
const idle = (user) =>
  until(async () => (await staff(`/flows?status=open&user=${user}`)).length === 0);

for (const [name, begin] of Object.entries({ ...clients, ...pages })) {
  test(`${name}: send, edit, regenerate, attach, approve and reload`, async () => {
    const chat = await begin(name);
    saw(await chat.send('#typo'), 'typo');
    // This client has no checkpoint before its first turn.
    const first = name === 'langgraph-sdk' ? 'typo one' : 'one';
    saw(await chat.edit('#one'), first);
    saw(await chat.send('#two'), `${first} two`);
    const answers = [await chat.edit('#three'), await chat.regenerate()];
    for (const answer of answers) saw(answer, `${first} three`);
    assert.notEqual(...answers);
    saw(await chat.send('#look', { picture: true }), `${first} three look picture`);

    const order = `refund-${name}`;
    const sending = chat.send(`#${order}`);
    const approving = question(name).then(async (asked) => {
      assert.ok(!refunds.includes(order));
      await chat.page?.getByText(WAITING).waitFor();
      await chat.shoot?.('waiting');
      // This client compares its stream with the thread's state, which the approval changes.
      if (name === 'langgraph-sdk') await sending;
      await approve(asked);
    });
    const [answer] = await Promise.all([sending, approving]);
    assert.match(answer, chat.page ? /paid\.$/ : /paid\.$|waits for a person/);
    await idle(name);
    const last = await chat.send('#thanks');
    saw(last, `${first} three look picture ${order} thanks paid`);
    if (!GRAPH) assert.equal(refunds.filter((each) => each === order).length, 1);

    const before = await chat.shown?.();
    if (chat.reload) assert.equal(await chat.reload(), last);
    if (!chat.page) return;
    await chat.shoot('reloaded');
    assert.deepEqual(
      await chat.shown(),
      before.map((text) => text.replace(WAITING, '')),
    );
    assert.equal(await chat.page.locator('img').evaluate((image) => image.naturalWidth), 2);
    assert.ok(!(await chat.page.content()).includes(INTERNAL));
    saw(await chat.edit('#bye'), `${first} three look picture ${order} bye paid`);
  });

  test(`${name}: stop, and a broken answer`, async () => {
    const user = `${name}-stop`;
    // Without `reconnectOnMount`, this hook asks the server to continue after a stop.
    const chat = await (name === 'useStream'
      ? open(user, { hook: name, resumes: true })
      : begin(user));
    await chat.send('#one');
    await chat.send(`#slow-${user} #refund-${user}`, { stop: true });
    await idle(user);
    held.get(`#slow-${user}`)();
    saw(await chat.send('#two'), 'one .*two');
    await assert.rejects(
      chat.send('#broken'),
      ({ message }) => message.includes('could not be completed') && !message.includes(INTERNAL),
    );
    await chat.shoot?.('broken');
  });
}

for (const hook of HOOKS) {
  test(`${hook}: a reloaded page joins the running answer`, async () => {
    const chat = await open(`${hook}-join`, { hook, resumes: true });
    await chat.send(`#slow-${hook}`, { waits: false });
    await chat.thinking();
    await chat.page.reload();
    await chat.thinking();
    held.get(`#slow-${hook}`)();
    assert.match(await chat.answer(), /^Thinking\. Answer \d+: I saw slow-\w+\.$/);
    assert.equal((await chat.shown()).length, 2);
  });
}

test('langgraph-sdk: a run in the background waits for staff, and not for the customer', async () => {
  const token = await chatToken('ada');
  const call = (method, options = {}) => python('langgraph_call', { token, method, options });
  const { thread_id } = await call('threads.create');
  const run = { thread_id, assistant_id: 'support' };
  const input = { messages: [{ role: 'user', content: '#refund-ada' }] };
  const { run_id } = await call('runs.create', { ...run, input });
  const asked = await question('ada');
  await assert.rejects(call('runs.create', { ...run, command: { resume: true } }));
  assert.doesNotMatch(JSON.stringify(await call('threads.get_state', { thread_id })), /Really/);
  await approve(asked);
  saw((await call('runs.join', { thread_id, run_id })).messages.at(-1).content, 'refund-ada paid');
  assert.equal((await call('runs.get', { thread_id, run_id })).status, 'success');
  const threads = await call('threads.search', { metadata: { graph_id: 'support' } });
  assert.deepEqual(
    threads.map((each) => each.thread_id),
    [thread_id],
  );
  assert.ok(!JSON.stringify(threads).includes(INTERNAL));
  const again = {
    ...run,
    thread_id: null,
    input: { messages: '#once' },
    headers: { 'Idempotency-Key': 'a' },
  };
  assert.deepEqual(await call('runs.wait', again), await call('runs.wait', again));
  await assert.rejects(call('store.list_namespaces'), /Manes/);
});

test(
  'useStream: the customer sees the state and answers an interrupt',
  async () => {
    const chat = await open('kiosk', { hook: 'useStream', topic: 'kiosk' });
    const state = async () => JSON.parse(await chat.page.textContent('pre'));
    await chat.send('#one');
    await chat.send('#two');
    await chat.edit('#refund');
    await chat.reload();
    await chat.shoot('interrupt');
    assert.deepEqual(await state(), { steps: 2, question: 'Really refund?' });
    saw(await chat.resume('yes'), 'one refund paid');
    assert.deepEqual(await state(), { steps: 3 });
    saw(await chat.regenerate(), 'one refund paid');
    await chat.shoot('resumed');
  },
  !GRAPH,
);
