// Language models. A component imports `manes:llm/chat` only if its author uses this module.

import * as chat from '#chat';
import { call, CallError, Reject } from './errors.js';

/** Most answers of a model in one `Conversation.answer`. */
const TURNS_MAX = 50;

/** Sends one text to a model, and returns the text of its answer. */
export const ask = (model, prompt) => call(chat.ask, model.toWellFormed(), prompt.toWellFormed());

/** Sends a whole conversation, and returns the next turn. */
export const complete = ({ model = '', messages, tools = [], schema, maxTokens, temperature }) =>
  call(chat.complete, {
    model,
    messages,
    tools: tools.map(({ name, description, parameters }) => ({
      name,
      description,
      parameters: typeof parameters === 'string' ? parameters : JSON.stringify(parameters),
    })),
    schema: typeof schema === 'object' && schema ? JSON.stringify(schema) : (schema ?? null),
    maxTokens: maxTokens ?? null,
    temperature: temperature ?? null,
  });

/** Returns the turn of a reply, unless a part of it is missing. */
function whole({ turn, stop, model, usage }) {
  if (stop === 'length') {
    throw new CallError(
      'malformed',
      `the answer of ${model} was cut off after ${usage?.output} tokens; raise \`max_tokens\` of ` +
        'the model, unless a budget or its context is the limit',
    );
  }
  if (stop === 'filtered') {
    const reason = `${model} refused to answer, or its provider filtered the answer`;
    throw new CallError('malformed', `${reason}: ${turn.text.slice(0, 200)}`);
  }
  return turn;
}

/** Parses arguments for a function. An integer that JavaScript would round is refused. */
function parseExactly(text) {
  for (const [token] of text.matchAll(/"(?:[^"\\]|\\.)*"|[-+.\deE]+/g)) {
    if (/^-?\d+$/.test(token) && String(Number(token)) !== token && token !== '-0') {
      throw new CallError('invalid', `the number ${token} would lose digits; pass it as a text`);
    }
  }
  return JSON.parse(text);
}

/** Keeps the messages, and calls the tools that the model asks for. */
export class Conversation {
  constructor(instructions, options = {}) {
    this.options = options;
    this.messages = [{ tag: 'system', val: instructions.toWellFormed() }];
  }

  answer(text) {
    this.messages.push({ tag: 'user', val: text.toWellFormed() });
    for (let turns = 0; turns < TURNS_MAX; turns += 1) {
      const turn = whole(complete({ ...this.options, messages: this.messages }));
      this.messages.push({ tag: 'assistant', val: turn });
      if (turn.calls.length === 0) return turn.text;
      for (const { id, name, arguments: given } of turn.calls) {
        const result = this.#useTool(name, given).toWellFormed();
        this.messages.push({ tag: 'tool', val: { id, text: result } });
      }
    }
    throw new Reject(`the model still calls tools after ${TURNS_MAX} answers`);
  }

  /** Calls a tool. If it fails or is denied, the model gets the reason and can continue. */
  #useTool(name, given) {
    const tool = this.options.tools?.find((candidate) => candidate.name === name);
    if (!tool) return `unavailable: there is no tool ${name}`;
    try {
      const output = tool.call.withText ? tool.call.withText(given) : tool.call(parseExactly(given));
      return typeof output === 'string'
        ? output
        : (output?.text ?? JSON.stringify(output) ?? 'done');
    } catch (error) {
      return error instanceof CallError
        ? `${error.code}: ${error.message}`
        : `failed: ${error.message}`;
    }
  }
}
