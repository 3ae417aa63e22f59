// Calls the tools that a model asks for in one turn. Tools of the host that follow each other run at
// the same time. A function of the author runs alone, at its place in the order.

import { CallError } from './errors.js';

/**
 * How `manes/tools` calls a tool with the text of the model, so that large numbers keep their digits.
 *
 * @typedef {object} HostCall
 * @property {(text: string) => unknown} withText
 * @property {(text: string) => Promise<unknown>} withTextAsync
 * @property {(text: string) => () => unknown} start Returns a function that waits for the result.
 */

/** @typedef {{ name: string, call: ((given: unknown) => unknown) & Partial<HostCall> }} Tool */
/** @typedef {import('./models.js').Turn['calls'][number]} Call */
/** @typedef {Call & { tool: Tool | undefined }} Use */
/** @typedef {import('./models.js').Message} Message */

/**
 * Calls the tools, and yields their results in the order of the calls.
 *
 * @param {Call[]} calls
 * @param {Tool[]} [tools]
 * @returns {Generator<Message>}
 */
export function* useTools(calls, tools) {
  for (const group of groups(calls, tools)) {
    const started = group.length > 1 ? group.map((use) => use.tool?.call.start?.(use.arguments)) : [];
    for (const [index, use] of group.entries()) {
      let text;
      try {
        const finish = started[index];
        text = textOf(finish ? finish() : callTool(use, 'withText'));
      } catch (error) {
        text = problemOf(error);
      }
      yield resultOf(use, text);
    }
  }
}

/**
 * Like `useTools`, but other jobs run in the meantime, and functions of the author can be async.
 *
 * @param {Call[]} calls
 * @param {Tool[]} [tools]
 * @returns {Promise<Message[]>}
 */
export async function useToolsAsync(calls, tools) {
  /** @param {Use} use */
  const result = async (use) => {
    try {
      return resultOf(use, textOf(await callTool(use, 'withTextAsync')));
    } catch (error) {
      return resultOf(use, problemOf(error));
    }
  };
  const results = [];
  for (const group of groups(calls, tools)) results.push(...(await Promise.all(group.map(result))));
  return results;
}

/**
 * Splits the calls into groups that may run at the same time.
 *
 * @param {Call[]} calls
 * @param {Tool[]} [tools]
 */
function groups(calls, tools) {
  /** @type {Use[][]} */
  const all = [];
  for (const call of calls) {
    const tool = tools?.find(({ name }) => name === call.name);
    const last = all.at(-1);
    if (tool?.call?.start && last?.[0].tool?.call?.start) last.push({ ...call, tool });
    else all.push([{ ...call, tool }]);
  }
  return all;
}

/**
 * @param {Use} use
 * @param {'withText' | 'withTextAsync'} form How to call a tool of the host.
 */
function callTool({ tool, name, arguments: given }, form) {
  if (!tool) throw new CallError('unavailable', `there is no tool ${name}`);
  const withText = tool.call[form];
  return withText ? withText(given) : tool.call(parseExactly(given));
}

/**
 * Parses arguments for a function. An integer that JavaScript would round is refused.
 *
 * @param {string} text
 * @returns {unknown}
 */
function parseExactly(text) {
  for (const [token] of text.matchAll(/"(?:[^"\\]|\\.)*"|[-+.\deE]+/g)) {
    if (/^-?\d+$/.test(token) && String(Number(token)) !== token && token !== '-0') {
      throw new CallError('invalid', `the number ${token} would lose digits; pass it as a text`);
    }
  }
  return JSON.parse(text);
}

/** @type {(output: any) => string} */
const textOf = (output) =>
  typeof output === 'string' ? output : (output?.text ?? JSON.stringify(output) ?? 'done');

/**
 * If a tool fails or is denied, the model gets the reason and can continue.
 *
 * @type {(error: any) => string}
 */
const problemOf = (error) =>
  error instanceof CallError ? `${error.code}: ${error.message}` : `failed: ${error.message}`;

/** @type {(call: Call, text: string) => Message} */
const resultOf = ({ id }, text) => ({ tag: 'tool', val: { id, text: text.toWellFormed() } });
