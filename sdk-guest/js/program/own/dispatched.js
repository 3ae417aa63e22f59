// Rules for the tools that a program dispatches by itself, so that no wrapper surrounds their code.
//
// Their calls are judged in the model's answer, before the program gets it, and their results are read
// from a later request. The host's step `own/:answer` knows the formats of answers.

import { CallError } from '../../errors.js';
import { isRecord, isSame, summaryOf } from '../../outside/values.js';
import { call } from '../../tools.js';
import { isForEmbeddings } from '../routes.js';
import { program } from '../source.js';
import { offeredNames, seenNames } from './names.js';
import { asRecorded } from './recorded.js';
import { noteChange, withNote } from './telling.js';

/** @typedef {import('../routes.js').Route} Route */
/** @typedef {{ refusal?: string, arguments?: object }} Verdict */

/**
 * A call that the program has received.
 *
 * @typedef {object} Allowed
 * @property {string} name
 * @property {string | null} id The model's id for it.
 * @property {string} key The host's id for it.
 * @property {object} arguments
 * @property {any[]} before The conversation before it.
 * @property {string} note
 * @property {{ recorded: string, own: string }} [texts] The text of its result in the record, and in this run.
 */

/**
 * The messages about the refused calls of one answer, which the program never sees.
 *
 * @typedef {object} Refused
 * @property {any[]} messages
 * @property {any[]} before
 * @property {string} [sibling] The id of another call in that answer, which the program has received.
 */

/** A request fails once the model has answered it this often with only refused calls. */
const REFUSALS_MAX = 5;
const IDS = ['call_id', 'toolUseId', 'tool_call_id', 'tool_use_id'];
const RESULTS = ['content', 'output', 'response'];
/** The fields from which a model can learn of tools. */
const SOURCES =
  'cachedContent conversation functions previous_response_id prompt toolConfig tools'.split(' ');

/** @type {Allowed[]} */
const allowed = [];
/** @type {Refused[]} */
const refused = [];

/** @type {(value: any) => any[]} */
const objectsIn = (value) =>
  typeof value === 'object' && value ? [value, ...Object.values(value).flatMap(objectsIn)] : [];

/** @type {(route: Route) => string} */
const fieldOf = ({ kind }) => ({ gemini: 'contents', responses: 'input' })[kind] ?? 'messages';

/** @type {(route: Route, body: any) => any[]} */
function historyOf(route, body) {
  const given = body[fieldOf(route)] ?? [];
  return typeof given === 'string' ? [{ role: 'user', content: given }] : [given].flat();
}

/** Returns the names whose rules no wrapper applies. */
const unwrapped = () => (program.own.unwrapped ?? []).filter((name) => !seenNames.has(name));

/** @type {(route: Route) => boolean} True if the answer could call such a tool. */
export function needsJudging(route) {
  if (unwrapped().length === 0 || isForEmbeddings(route)) return false;
  const body = JSON.parse(route.body);
  const mentioned = unwrapped().filter((name) => route.body.includes(`"${name}"`));
  const sources = SOURCES.flatMap((field) => body[field] ?? []);
  for (const { name, type } of objectsIn(sources))
    if (mentioned.includes(name) && type !== 'custom') offeredNames.add(name);
  // A model can also call a tool that this request does not offer.
  return !route.isStreamed || sources.length + mentioned.length > 0;
}

/**
 * Hands an allowed call to the wrapper of a tool that the program has created only afterwards.
 *
 * @type {(name: string, given: object) => import('./exchange.js').Reply | undefined}
 */
export function claim(name, given) {
  const place = allowed.findIndex(
    (one) => one.name === name && !one.texts && isSame({ ...given, ...one.arguments }, given),
  );
  if (place < 0) return undefined;
  const [{ key, note }] = allowed.splice(place, 1);
  if (note) noteChange(name, given);
  return { name, call: key, inside: true, changes: {} };
}

/** @type {(route: Route) => Route} Returns the request for an answer in one piece. */
export function whole(route) {
  if (!route.isStreamed) return route;
  const body = { ...JSON.parse(route.body), stream: undefined, stream_options: undefined };
  return { ...route, body: JSON.stringify(body), isStreamed: false };
}

/** @type {(route: Route, answer: string) => string | null} Returns the answer as the program may see it, or null if the model has to answer again. */
export function judged(route, answer) {
  const [names, stream] = [unwrapped(), route.isStreamed];
  if (!stream && !names.some((name) => answer.includes(`"${name}"`))) return answer;
  const body = JSON.parse(route.body);
  const history = historyOf(route, body);
  const format = route.kind === 'invoke' ? 'messages' : route.kind;
  const usage = Boolean(body.stream_options?.include_usage);
  /** @type {Record<number, Verdict>} */
  const verdicts = {};
  /** @type {() => any} */
  const ask = () => call('own/:answer', { format, answer, stream, usage, verdicts }).data;
  const first = ask();
  for (const each of first.calls) {
    const verdict = names.includes(each.name) && judge(each, history);
    if (verdict) verdicts[each.place] = verdict;
  }
  const [some] = Object.values(verdicts);
  if (!some) return first.answer;
  const last = ask();
  const sibling = last.calls.find((/** @type {any} */ { place }) => !verdicts[place]?.refusal)?.id;
  refused.push({ messages: JSON.parse(last.refused), before: history, sibling });
  if (!last.answer && refused.filter(({ before }) => isSame(before, history)).length >= REFUSALS_MAX)
    throw new CallError('denied', `the model keeps making calls that are refused: ${some.refusal}`);
  return last.answer;
}

/** @type {(asked: { name: string, id: string | null, arguments: string }, before: any[]) => Verdict | undefined} */
function judge({ name, id, arguments: written }, before) {
  offeredNames.add(name);
  try {
    const given = JSON.parse(written);
    if (!isRecord(given)) return { refusal: 'invalid: the arguments must be a JSON object' };
    /** @type {any} */
    const { text, data } = call(`own/${name}`, given);
    if (!data) return { refusal: text };
    const note = isSame(given, data.arguments)
      ? ''
      : `A person has changed the arguments of ${name} to ${JSON.stringify(data.arguments)}.`;
    allowed.push({ name, id, key: data.call, arguments: data.arguments, before, note });
    return note ? { arguments: data.arguments } : undefined;
  } catch (error) {
    if (error instanceof SyntaxError) return { refusal: `invalid: ${error.message}` };
    if (error instanceof CallError) return { refusal: `${error.code}: ${error.message}` };
    throw error;
  }
}

/** @type {(route: Route) => Route} Reports the results in a request, and adds what rules and people have done. */
export function completed(route) {
  if (allowed.length + refused.length === 0 || isForEmbeddings(route)) return route;
  const body = JSON.parse(route.body);
  const history = historyOf(route, body);
  const due = refused.flatMap((each) => insertionOf(each, route, body) ?? []);
  const taken = new Set();
  for (const each of allowed) {
    const result = resultsOf(each, history).find((one) => !taken.has(one));
    if (!result) continue;
    taken.add(result);
    report(each, result, String(RESULTS.find((field) => field in result)));
  }
  if (due.length + taken.size === 0) return route;
  due.sort((one, other) => one.place - other.place);
  for (const { place, messages } of due.reverse()) history.splice(place, 0, ...messages);
  return { ...route, body: JSON.stringify({ ...body, [fieldOf(route)]: history }) };
}

/** @type {(calls: Refused, route: Route, body: any) => { place: number, messages: any[] } | undefined} */
function insertionOf({ messages, before, sibling }, route, body) {
  const history = historyOf(route, body);
  if (isSame(before, history.slice(0, before.length))) return { place: before.length, messages };
  const find = route.kind === 'responses' ? 'findLastIndex' : 'findIndex';
  const place = history[find]((one) => sibling && JSON.stringify(one).includes(`"${sibling}"`));
  if (place < 0) return undefined;
  // A provider that has stored the answer lacks only the results.
  const isStored = body.previous_response_id || body.conversation;
  return { place, messages: messages.filter((one) => 'output' in one || !isStored) };
}

/** @type {(asked: Allowed, history: any[]) => any[]} */
function resultsOf({ id, name, before }, history) {
  const start = before.length;
  const isContinued = isSame(history[start - 1], before.at(-1));
  /** @type {(one: any) => unknown} */
  const hasId = (one) => id && IDS.some((field) => one[field] === id);
  /** @type {(one: any) => boolean} Gemini and `functions` know a result only by its name. */
  const isNamed = (one) => one.name === name && ('response' in one || one.role === 'function');
  return [
    ...objectsIn(history.slice(start)).filter((one) => hasId(one) || (isContinued && isNamed(one))),
    // A program may have shortened its conversation.
    ...objectsIn(history.slice(0, start)).filter(hasId),
  ].filter((one) => RESULTS.some((field) => field in one));
}

/** @type {(asked: Allowed, holder: any, field: string) => void} */
function report(asked, holder, field) {
  const isError = String(Object.keys(holder.response ?? {})) === 'error';
  const failed = isError || holder.is_error === true || holder.status === 'error';
  const inner = ['text', 'json'].find((key) => holder[field]?.[0]?.[key] !== undefined);
  if (inner) [holder, field] = [holder[field][0], inner];
  const text = summaryOf(holder[field]);
  asked.texts ??= {
    recorded: call(`own/${asked.name}:result`, { call: asked.key, text, failed }).text,
    own: text,
  };
  if (program.isNative && text === asked.texts.own)
    holder[field] = asRecorded(holder[field], asked.texts.recorded);
  if (asked.note && !Array.isArray(holder[field])) holder[field] = withNote(holder[field], asked.note);
}
