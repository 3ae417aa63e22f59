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
import { withNote } from './telling.js';

/** @typedef {import('../routes.js').Route} Route */
/** @typedef {{ refusal?: string, arguments?: object }} Verdict */

/**
 * A call that the program has received.
 *
 * @typedef {object} Allowed
 * @property {string} name
 * @property {string | null} id The model's id for it.
 * @property {string} key The host's id for it.
 * @property {number} start The length of the conversation before it.
 * @property {string} note
 * @property {{ recorded: string, own: string }} [texts] The text of its result in the record, and in this run.
 */

/** A request fails once the model has answered it this often with only refused calls. */
const REFUSALS_MAX = 5;
const IDS = ['call_id', 'toolUseId', 'tool_call_id', 'tool_use_id'];
const RESULTS = ['content', 'output', 'response'];

/** @type {Allowed[]} */
const allowed = [];
/** @type {Array<{ before: any[], added: any[] }>} The messages about refused calls, which the program never sees. */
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

/** @type {(route: Route) => string[]} Returns the tools of a request whose rules no wrapper applies. */
export function offered({ body }) {
  const { unwrapped = [] } = program.own;
  const names = unwrapped.filter((name) => !seenNames.has(name) && body.includes(`"${name}"`));
  if (names.length === 0) return [];
  const { functions, toolConfig, tools } = JSON.parse(body);
  const declared = objectsIn([functions, toolConfig, tools]).filter(({ type }) => type !== 'custom');
  const found = names.filter((name) => declared.some((tool) => tool.name === name));
  for (const name of found) offeredNames.add(name);
  return found;
}

/** @type {(route: Route) => Route} Returns the request for an answer in one piece. */
export function whole(route) {
  const body = { ...JSON.parse(route.body), stream: undefined, stream_options: undefined };
  return { ...route, body: JSON.stringify(body), isStreamed: false };
}

/** @type {(route: Route, answer: string) => string | null} Returns the answer as the program may see it, or null if the model has to answer again. */
export function judged(route, answer) {
  const [names, stream] = [offered(route), route.isStreamed];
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
    const verdict = names.includes(each.name) && judge(each, history.length);
    if (verdict) verdicts[each.place] = verdict;
  }
  const [some] = Object.values(verdicts);
  if (!some) return first.answer;
  const last = ask();
  refused.push({ before: history, added: JSON.parse(last.refused) });
  if (!last.answer && refused.filter(({ before }) => isSame(before, history)).length >= REFUSALS_MAX)
    throw new CallError('denied', `the model keeps making calls that are refused: ${some.refusal}`);
  return last.answer;
}

/** @type {(asked: { name: string, id: string | null, arguments: string }, start: number) => Verdict | undefined} */
function judge({ name, id, arguments: written }, start) {
  try {
    const given = JSON.parse(written);
    if (!isRecord(given)) return { refusal: 'invalid: the arguments must be a JSON object' };
    /** @type {any} */
    const { text, data } = call(`own/${name}`, given);
    if (!data) return { refusal: text };
    const note = isSame(given, data.arguments)
      ? ''
      : `A person has changed the arguments of ${name} to ${JSON.stringify(data.arguments)}.`;
    allowed.push({ name, id, key: data.call, start, note });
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
  const due = refused.filter(({ before }) => isSame(before, history.slice(0, before.length)));
  const taken = new Set();
  for (const each of allowed) {
    const result = resultsOf(each, history).find((one) => !taken.has(one));
    if (!result) continue;
    taken.add(result);
    report(each, result, String(RESULTS.find((field) => field in result)));
  }
  if (due.length + taken.size === 0) return route;
  due.sort((one, other) => one.before.length - other.before.length);
  for (const { before, added } of due.reverse()) history.splice(before.length, 0, ...added);
  return { ...route, body: JSON.stringify({ ...body, [fieldOf(route)]: history }) };
}

/** @type {(asked: Allowed, history: any[]) => any[]} */
function resultsOf({ id, name, start }, history) {
  /** @type {(one: any) => unknown} */
  const hasId = (one) => id && IDS.some((field) => one[field] === id);
  /** @type {(one: any) => boolean} Gemini and `functions` know a result only by its name. */
  const isNamed = (one) => one.name === name && ('response' in one || one.role === 'function');
  return [
    ...objectsIn(history.slice(start)).filter((one) => hasId(one) || isNamed(one)),
    // A program may have shortened its conversation.
    ...objectsIn(history.slice(0, start)).filter(hasId),
  ].filter((one) => RESULTS.some((field) => field in one));
}

/** @type {(asked: Allowed, holder: any, field: string) => void} */
function report(asked, holder, field) {
  const inner = ['text', 'json'].find((key) => holder[field]?.[0]?.[key] !== undefined);
  if (inner) [holder, field] = [holder[field][0], inner];
  const text = summaryOf(holder[field]);
  asked.texts ??= {
    recorded: call(`own/${asked.name}:result`, { call: asked.key, text, failed: false }).text,
    own: text,
  };
  if (program.isNative && text === asked.texts.own)
    holder[field] = asRecorded(holder[field], asked.texts.recorded);
  if (asked.note && !Array.isArray(holder[field])) holder[field] = withNote(holder[field], asked.note);
}
