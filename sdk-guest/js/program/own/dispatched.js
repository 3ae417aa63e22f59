// Passes a model's calls by the host's judge, before the program gets them.
//
// The judge knows the formats. It answers the step `own/:answer`, and names the calls of the host that it needs.

import { CallError } from '../../errors.js';
import { call } from '../../tools.js';
import { isForEmbeddings } from '../routes.js';
import { program } from '../source.js';
import { offeredNames, seenNames } from './names.js';

/** @typedef {import('../routes.js').Route} Route */

/** Begins what the host appends to a streamed answer for its judge. */
const MARK = '\n: manes ';

/** @type {string | null} What the judge has to remember. In a native program, the host keeps that. */
let state = null;

const hasState = () => state !== null || program.isNative;

/** Returns the names whose calls are judged in the model's answers. A tool with a written schema may have other code than a seen one. */
const judgedNames = () =>
  (program.own.unwrapped ?? []).filter((name) => !seenNames.has(name) || program.own.written?.includes(name));

/** @type {(name: string) => boolean} */
const hasFunction = (name) => seenNames.has(name) || program.own.functions.includes(name);

/** @type {(text: string) => string[]} Returns the judged names in a text for which no code asks the host. */
const unguardedIn = (text) => judgedNames().filter((name) => !hasFunction(name) && text.includes(`"${name}"`));

/** @type {(question: object) => any} */
function ask(question) {
  /** @type {Record<string, object>} */
  const replies = {};
  for (;;) {
    /** @type {any} */
    const step = call('own/:answer', { ...question, replies, state }).data;
    state = step.state ?? null;
    if (step.next !== 'call') return step;
    for (const [key, tool, given] of step.calls) replies[key] = replyOf(tool, given);
  }
}

/** @type {(tool: string, given: string) => object} */
function replyOf(tool, given) {
  try {
    return call(tool, JSON.parse(given));
  } catch (error) {
    if (error instanceof CallError) return { text: `${error.code}: ${error.message}` };
    throw error;
  }
}

/** A request to a model, which is repeated while the answer has only refused calls. */
export class Judged {
  /** @param {Route} route */
  constructor(route) {
    this.route = route;
    this.names = isForEmbeddings(route) ? [] : judgedNames();
    this.isActive = !isForEmbeddings(route) && (this.names.length > 0 || state !== null);
    this.differs = false;
    /** @type {string | null} */
    this.held = null;
    for (const name of this.names) if (route.body.includes(`"${name}"`)) offeredNames.add(name);
  }

  /** Returns the body to send. */
  body() {
    if (!this.isActive) return this.route.body;
    const step = hasState() ? this.ask() : {};
    const body = step.body ?? this.route.body;
    this.differs = Boolean(step.differs);
    const mode = this.differs || unguardedIn(body).length > 0 ? 'whole' : 'pieces';
    return this.route.isStreamed ? body.replace('{', () => `{"$judged":"${mode}",`) : body;
  }

  /** @type {(answer: string) => { text: string, isLast: boolean }} Takes the end of an answer, and returns what the program may see. */
  passed(answer) {
    const at = this.isActive ? answer.lastIndexOf(MARK) : -1;
    if (!this.differs && !this.names.some((name) => answer.includes(`"${name}`, at)))
      return { text: at < 0 ? answer : answer.slice(0, at + 1), isLast: true };
    const { next, text, held } = this.ask(answer);
    if (next === 'deny') throw new CallError('denied', text);
    this.held = held;
    return { text, isLast: next !== 'repeat' };
  }

  /** @type {(answer?: string) => any} */
  ask(answer) {
    const { route, names, held } = this;
    return ask({ format: route.kind, request: route.body, answer, held, names, functions: names.filter(hasFunction) });
  }
}

/**
 * Returns the host's reply to a call that it has already allowed in a model's answer.
 *
 * @type {(name: string, given: object) => import('./exchange.js').Reply | undefined}
 */
export function claim(name, given) {
  const key = program.own.unwrapped?.includes(name) && hasState() && ask({ claim: { name, arguments: given } }).call;
  return key ? { name, call: key, inside: true, changes: {} } : undefined;
}

/** @type {(url: string, content: string | Uint8Array) => string | undefined} Says why a request for no model of the host must not be sent. */
export function objection(url, content) {
  if (judgedNames().every(hasFunction)) return undefined;
  const request = typeof content === 'string' ? content : new TextDecoder().decode(content);
  const names = unguardedIn(request);
  const why = names.length > 0 && ask({ plain: url, request, names }).text;
  if (why) for (const name of names) offeredNames.add(name);
  return why || undefined;
}

/** @type {() => string[]} Returns the ruled names that a subprocess has offered to a model. */
export const offeredElsewhere = () => ask({ offered: true }).offered;
