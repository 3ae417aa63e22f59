// Language models. A component imports `manes:llm/chat` only if its author uses this module.

import * as chat from '#chat';
import { call, CallError, Reject } from './errors.js';
import { resultOf } from './started.js';
import { useTools, useToolsAsync } from './turn.js';

/** Most answers of a model in one `Conversation.answer`. */
const TURNS_MAX = 50;

/** Sends one text to a model, and returns the text of its answer. */
export const ask = (model, prompt) => call(chat.ask, model.toWellFormed(), prompt.toWellFormed());

/** Starts `ask`, and returns a promise of the text. */
export async function askAsync(model, prompt) {
  const id = chat.startAsk(model.toWellFormed(), prompt.toWellFormed());
  return whole(await resultOf(id, chat.finish)).text;
}

/** Sends a whole conversation, and returns the next turn. */
export const complete = (request) => call(chat.complete, requestOf(request));

/** Starts `complete`, and returns a promise of the reply. */
export async function completeAsync(request) {
  return resultOf(chat.start(requestOf(request)), chat.finish);
}

const requestOf = ({ model = '', messages, tools = [], schema, maxTokens, temperature }) => ({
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
      for (const result of useTools(turn.calls, this.options.tools)) this.messages.push(result);
    }
    throw new Reject(`the model still calls tools after ${TURNS_MAX} answers`);
  }

  async answerAsync(text) {
    this.messages.push({ tag: 'user', val: text.toWellFormed() });
    for (let turns = 0; turns < TURNS_MAX; turns += 1) {
      const turn = whole(await completeAsync({ ...this.options, messages: this.messages }));
      this.messages.push({ tag: 'assistant', val: turn });
      if (turn.calls.length === 0) return turn.text;
      this.messages.push(...(await useToolsAsync(turn.calls, this.options.tools)));
    }
    throw new Reject(`the model still calls tools after ${TURNS_MAX} answers`);
  }
}
