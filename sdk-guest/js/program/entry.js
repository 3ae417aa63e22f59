// Gives an event to what the manifest's `function` names, unless that is a script.

import { Reject } from '../errors.js';
import { agentOf } from './frameworks/agents/index.js';
import { converse, historyAfter } from './frameworks/turns.js';
import { warnOnce } from './activation.js';
import { askRoute } from './handler.js';
import { filled, inputOf, messagesField, messagesFor, textOf } from './input.js';
import { continueVariables } from './kept/variables.js';
import { graphSettings } from './lending.js';
import { isExpression } from './naming.js';
import { collected } from './result.js';
import { settings } from './settings.js';
import { compiled, evaluate, isScript, program, variables } from './source.js';

/** @type {(owner: any, name: string) => any} */
function memberOf(owner, name) {
  // A Mastra has its agents by their keys.
  const member = owner?.[name] ?? owner?.getAgent?.(name);
  // An app of Express is a function with methods, which `bind` would lose.
  return typeof member === 'function'
    ? new Proxy(member, { apply: (_, __, given) => Reflect.apply(member, owner, given) })
    : member;
}

/** @param {() => Promise<[value: unknown, key?: string]>} expression */
async function valueOf(expression) {
  const [promised, key] = await expression();
  const value = await promised;
  // No variable may lead to a new object, but `keep` has to find its state.
  variables.set('function', { get: () => value });
  return key === undefined ? value : memberOf(value, key);
}

/** @param {any} root The value of the first name in `function`, or a function that evaluates its expression. */
export async function entryOf(root) {
  if (isExpression(program.name)) return settings().only_load ? root : valueOf(root);
  let entry = root;
  for (const name of program.name.replace('()', '').split('.').slice(1))
    entry = memberOf(await entry, name);
  if (!program.name.endsWith('()')) return entry;
  if (typeof entry !== 'function')
    throw new Reject(`${program.name} in ${program.source} is no factory; remove the parentheses`);
  if (settings().only_load) return entry;
  return program.parameter === 'none' ? entry() : entry({ configurable: graphSettings() });
}

/** @type {(own: { tryProcess: () => unknown }, handlerOf?: (app: unknown) => unknown) => Promise<void>} Fails if the program could not start. It runs neither the entry nor its factory or expression. */
export async function tryLoading(own, handlerOf) {
  if (program.own.outside.length > 0) own.tryProcess();
  if (isScript()) return void compiled();
  const entry = await entryOf((await evaluate(own)).entry);
  if (typeof entry === 'function' || (settings().route && entry?.fetch)) return;
  if (settings().route && typeof (await handlerOf?.(entry)) === 'function') return;
  const isGraph = entry?.addNode ?? entry?.handleManesEvent ?? entry?.graph?.handleManesEvent;
  if (!isGraph && !agentOf(entry)) throw unknown(entry);
}

/** @type {(entry: any, event: import('../index.js').Event) => Promise<unknown>} */
export async function answer(entry, event) {
  const { input, route = program.name === 'POST' ? 'POST /' : undefined } = settings();
  const text = textOf(event);
  const isShaped = input !== undefined && text !== undefined;
  const data = isShaped ? filled(input, event, text) : inputOf(event, program.parameter);
  if (isShaped && !messagesField(input) && !JSON.stringify(input).includes('{text}'))
    warnOnce(
      '`input` has neither "{text}" nor a field "{messages}", so the program does not get the text',
    );
  continueVariables(Boolean(route) || typeof entry === 'function');
  if (route) return askRoute(entry, route, isShaped ? data : undefined, event);

  if (typeof entry === 'function') {
    const call = async (/** @type {unknown} */ given) => ({
      result: await collected(await entry(given)),
    });
    const field = isShaped && messagesField(input);
    if (field)
      return converse(event, text, async (all) => {
        const given = messagesFor(data[field], all);
        const { result } = await call({ ...data, [field]: given });
        return { result, history: given === all ? undefined : historyAfter(result, all, given) };
      });
    const isChat =
      program.parameter === 'messages' && text !== undefined && !isShaped && Array.isArray(data);
    return isChat ? converse(event, text, call) : (await call(data)).result;
  }

  // An agent of LangChain wraps its graph, and LangGraph's server also takes a graph that is not compiled.
  const runnable = entry?.addNode && entry.compile ? entry.compile() : entry;
  // `frameworks/graphs.js` adds this method.
  const graph = runnable?.handleManesEvent ? runnable : runnable?.graph;
  if (graph?.handleManesEvent) return graph.handleManesEvent(runnable, data, event, isShaped);

  const ask = agentOf(entry);
  if (ask) return ask(isShaped ? data : (text ?? data), event);
  throw unknown(entry);
}

/** @param {any} entry */
function unknown(entry) {
  const advice = entry?.fetch
    ? `add a line such as \`route = "POST /chat"\` to the agent's section`
    : 'let `function` name one of these';
  return new Reject(
    `${program.name} in ${program.source} is neither a function nor a compiled graph nor an agent; ${advice}`,
  );
}
