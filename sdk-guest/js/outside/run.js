// The process for the modules in `outside`. The host starts it in the manifest's folder, and sends one call at a time.

import { AsyncLocalStorage } from 'node:async_hooks';
import { readFileSync } from 'node:fs';
import { DEFAULTS, PREFERRED } from '../program/defaults.js';
import { openChannel } from './channel.js';
import { loadExports } from './exports.js';
import { relayHttp } from './http.js';
import { encodedForModel, outcomeOf } from './outcome.js';
import { byPosition } from './parameters.js';
import { callTool } from './tools.js';
import { dataFields, decoded, encoded, isSame, mapValues, summaryOf } from './values.js';

/**
 * @typedef {object} Plan
 * @property {import('../program/own/imports.js').Signature[]} signatures
 * @property {string[]} variables The exports that the guest may ask about.
 * @property {Record<string, string>} keys The keys under which models know exported tools.
 * @property {string[]} withoutContext The tools that use nothing but their arguments.
 * @property {boolean} dynamic
 */

/** @type {Plan} */
const plan = JSON.parse(readFileSync(new URL('plan.json', import.meta.url), 'utf8'));
/** @type {AsyncLocalStorage<{ isOpen: boolean, requests: Promise<unknown> }>} */
const calls = new AsyncLocalStorage();
/** @type {ReturnType<typeof loadExports> | undefined} */
let loading;
/** @type {(response: any) => void} */
let respond;

const send = openChannel(async (message) => {
  if ('response' in message) return respond(message.response);
  const call = { isOpen: true, requests: Promise.resolve() };
  const reply = await calls.run(call, answer, message).catch((error) => ({
    refused: summaryOf(String(error).replace(/data:text\/javascript\S+/g, 'the outside code')),
  }));
  call.isOpen = false;
  await call.requests;
  send(reply);
});

/** @type {import('./http.js').Ask} The guest answers one request at a time. */
async function ask(request) {
  const call = calls.getStore();
  // A later call may belong to another user.
  if (!call?.isOpen)
    throw new TypeError('fetch failed: the call that started this request has ended');
  const exchange = () =>
    new Promise((resolve) => {
      respond = resolve;
      send({ request });
    });
  const response = await (call.requests = call.requests.then(exchange));
  if (response.error) throw new TypeError(response.error);
  return response;
}

/** @param {{ tool: string, arguments: object, describe: boolean }} message It throws only before the function runs. */
async function answer({ tool: name, arguments: data, describe: isQuestion }) {
  const { callables, describe } = await (loading ??= loadExports(plan));
  // The trial of a deployment only imports the code.
  if (isQuestion && !name) return { value: null };
  if (isQuestion && plan.variables.includes(name))
    return outcomeOf(
      () => describe(name),
      (description) => description,
    );
  const callable = !isQuestion && callables.get(name);
  if (!callable)
    return plan.dynamic && !isQuestion
      ? { inside: true }
      : { refused: `the outside code has no ${name}` };

  const { target, owner, parameters } = callable;
  const given = mapValues(data, decoded);
  const place = `the result of ${name}`;
  if (parameters) {
    const values = byPosition(parameters, given);
    return outcomeOf(
      () => target.apply(owner, values),
      (value) => encoded(value, place),
      given,
    );
  }
  const { context = {} } = plan.withoutContext.includes(name) ? {} : await ask({ context: true });
  const copy = decoded(context);
  async function call() {
    const result = await callTool(target, given, { ...copy });
    if (isSame(dataFields(copy), context)) return result;
    throw new Error(
      `${name} has run, but its change of the context is lost; define the tool in the sandbox, and let it call a function that is outside`,
    );
  }
  return outcomeOf(call, (value) => encodedForModel(value, place));
}

const hidden = PREFERRED.filter(([, second]) => second in process.env).map(([first]) => first);
for (const [name, value] of Object.entries(DEFAULTS))
  if (!hidden.includes(name)) process.env[name] ??= value;
// Work that one call has left behind must not end another one.
process.on('unhandledRejection', (error) =>
  console.error(`unhandled rejection: ${summaryOf(error)}`),
);
relayHttp(ask);
