// A turn of a graph for a chat client, which gets an answer and can ask for the state.

import { Reject } from '../../errors.js';
import { activation, warnOnce } from '../activation.js';
import { graphRequest, isObject, shown, withClientInput } from '../graph-request.js';
import { plain } from '../result.js';
import { people } from './people.js';

const MAX_STATE_BYTES = 512 * 1024;
/** @type {Record<string, string>} */
const TYPES = { user: 'human', assistant: 'ai' };

/** @typedef {{ id?: string, value: unknown }} Question */

/**
 * Runs or continues a graph, and returns its result.
 *
 * @param {object} turn
 * @param {any} turn.graph
 * @param {any} turn.runnable The graph, or an agent that wraps it.
 * @param {unknown} turn.input
 * @param {object} turn.config
 * @param {string} [turn.text] The data of the event, if it is a text.
 * @param {new (options: { resume: unknown }) => unknown} turn.Command
 * @param {(next: string[], state: unknown) => boolean} [turn.mayContinue] Decides about static interrupts.
 */
export async function serve({ graph, runnable, input, config, text, Command, mayContinue }) {
  const asked = graphRequest();
  const snapshot = () => (graph.checkpointer ? graph.getState(config) : undefined);
  const before = await snapshot();
  const continues = 'resume' in asked || asked.proceed;
  const given = continues ? continuation(asked, before, Command) : withClientInput(input);
  const modes = ['updates', 'custom'].filter((mode) => asked.modes?.includes(mode));
  const options = { ...config, streamMode: [...new Set(['values', 'updates', ...modes])] };
  /** @type {[string, any][]} */
  let chunks = await runnable.invoke(given, options);
  const waiting = async () => openTasks(await snapshot()).map(({ name }) => name);
  let next = await waiting();
  while (mayContinue && next.length > 0 && outcome(chunks).interrupts.length === 0) {
    if (!mayContinue(next, outcome(chunks).state)) {
      if (!people()) break;
      throw new Reject(`the graph has stopped before ${next}, and people have not let it continue`);
    }
    chunks = chunks.concat(await runnable.invoke(null, options));
    next = await waiting();
  }

  const { state, interrupts } = outcome(chunks);
  const { messages: all, ...fields } = isObject(state) ? state : { messages: undefined };
  const isReplaced = !continues && graph.channels.messages?.lc_graph_name === 'LastValue';
  const known = isReplaced ? [] : listed(before?.values?.messages);
  const messages = added(known, listed(all), continues ? undefined : text);
  if (asked.state) {
    const steps = chunks.filter(([mode]) => modes.includes(mode));
    activation.extensions = { manesstate: report(fields, { messages, interrupts, next, steps }) };
  }
  const isChat = all || interrupts.length > 0 || next.length > 0;
  if (isChat && (continues || text !== undefined)) return answer(messages, interrupts, next);
  return shown(interrupts.length > 0 ? { ...state, __interrupt__: interrupts } : state);
}

/** @type {(snapshot?: { tasks: any[] }) => { name: string, interrupts: Question[] }[]} */
const openTasks = (snapshot) =>
  (snapshot?.tasks ?? []).filter(({ result }) => Object.keys(result ?? {}).length === 0);

/** @type {(asked: Record<string, any>, before: any, Command: any) => unknown} */
function continuation({ resume }, before, Command) {
  if (people())
    throw new Reject('this graph asks its own people, and a client cannot answer for them');
  if (!before?.tasks.length)
    throw new Reject('the graph does not wait in this thread; send a message instead');
  if (resume === undefined) return null;
  const ids = openTasks(before).flatMap(({ interrupts }) => interrupts.map(({ id }) => id));
  if (isObject(resume) && ids.some((id) => id && id in resume)) return new Command({ resume });
  if (ids.length > 1)
    throw new Reject('several interrupts wait; send an object with an answer for each id');
  // Without the id, LangGraph would take `false` and `null` for no answer.
  return new Command({ resume: ids[0] ? { [ids[0]]: resume } : resume });
}

/** @type {(chunks: [string, any][]) => { state: any, interrupts: Question[] }} */
function outcome(chunks) {
  let state;
  const open = new Map();
  for (const [mode, chunk] of chunks) {
    if (mode !== 'custom' && chunk?.__interrupt__)
      for (const { id, value } of chunk.__interrupt__) open.set(id, { id, value: value ?? null });
    else if (mode === 'values') state = chunk;
  }
  return { state, interrupts: [...open.values()] };
}

/** @type {(messages: unknown) => any[]} A program's own reducer leaves messages in any of LangChain's forms. */
const listed = (messages) =>
  [messages ?? []].flat().map((/** @type {any} */ each) => {
    if (each?.toDict) return { ...each.toDict().data, id: each.id, type: each.toDict().type };
    const [role, content] = Array.isArray(each) ? each : ['user', each];
    const { role: own, type = own, ...rest } = isObject(each) ? each : { role, content };
    return { ...rest, type: TYPES[type] ?? type };
  });

/** @type {(message: any) => string} */
const textOf = ({ content }) =>
  [content]
    .flat()
    .map((part) => (typeof part === 'string' ? part : part?.type === 'text' ? part.text : ''))
    .join('');

/** @type {(known: any[], now: any[], text?: string) => any[]} Returns the messages after the known ones and the user's. */
function added(known, now, text) {
  const ids = new Set(known.map(({ id }) => id));
  const last = now.findLastIndex((each, at) =>
    each.id ? ids.has(each.id) : known[at] && textOf(known[at]) === textOf(each),
  );
  const fresh = now.slice(last + 1);
  const human = fresh.filter(({ type }) => type === 'human' && text !== undefined);
  const own = human.findLast((each) => textOf(each) === text) ?? human.at(-1);
  return fresh.slice(fresh.indexOf(own) + 1);
}

/** @type {(messages: any[], interrupts: Question[], next: string[]) => string} */
function answer(messages, interrupts, next) {
  if (interrupts.length > 0) {
    return interrupts
      .map(({ value }) => (typeof value === 'string' ? value : (json(value) ?? String(value))))
      .join('\n\n');
  }
  const last = messages.findLast((each) => each.type === 'ai' && textOf(each));
  if (!last && next.length === 0)
    warnOnce('the graph has added no AI message with a text, so the answer is empty');
  return last ? textOf(last) : '';
}

/** @param {unknown} value */
function json(value) {
  try {
    return JSON.stringify(value ?? null, plain);
  } catch {
    return undefined;
  }
}

/** @type {(fields: object, lists: Record<string, unknown[]>) => string} Returns as many parts of the state as fit. */
function report(fields, lists) {
  /** @type {Record<string, any>} */
  const state = { values: {}, messages: [], interrupts: [], next: [], steps: [] };
  /** @type {(source: object, owner: any, prefix: string) => { name: string, owner: any, key: string, text: string }[]} */
  const partsOf = (source, owner, prefix) =>
    Object.entries(source).map(([key, value]) => ({
      name: prefix + key,
      owner,
      key,
      text: json(value) ?? '',
    }));
  const parts = [...partsOf(lists, state, ''), ...partsOf(fields, state.values, 'values.')];
  let room = MAX_STATE_BYTES;
  parts.sort((a, b) => a.text.length - b.text.length);
  // Steps that only a joining client might want must not displace the state.
  const { stream } = graphRequest();
  if (Array.isArray(stream) && !stream.includes('updates') && !stream.includes('custom'))
    parts.sort((a, b) => Number(a.name === 'steps') - Number(b.name === 'steps'));
  for (const { name, owner, key, text } of parts) {
    const size = new TextEncoder().encode(name + text).length;
    if (text && size <= room) {
      room -= size;
      owner[key] = JSON.parse(text);
    } else {
      (state.left_out ??= []).push(name);
      const reason = text ? 'the state is larger than 512 KiB' : 'it has no JSON form';
      warnOnce(`the client does not get \`${name}\`, because ${reason}`);
    }
  }
  return JSON.stringify(state);
}
