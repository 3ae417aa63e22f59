/**
 * Language models. The manifest defines them, and `models = ["default"]` in the section of an agent
 * grants one. A call that fails throws a `CallError`.
 *
 * @module
 */

import type { Tool } from './tools.js';

/**
 * Sends one text to a model, and returns the text of its answer. An empty name means the model
 * `default`.
 */
export function ask(model: string, prompt: string): string;

/** Starts `ask`. Other calls and timers run until the promise has the text. */
export function askAsync(model: string, prompt: string): Promise<string>;

export interface ModelOptions {
  /** The name of a model in the manifest, without it `default`. */
  model?: string;
  /** The tools that the model can call: the ones of the host, and functions of your own. */
  tools?: Tool[];
  /** A JSON schema for the answer. The text of the answer is then JSON. */
  schema?: object;
  /** The most tokens of an answer. */
  maxTokens?: number;
  /** The randomness of an answer, from 0. */
  temperature?: number;
}

/**
 * A conversation with a model.
 *
 * ```js
 * import { available } from 'manes/tools';
 *
 * const conversation = new Conversation('You answer questions about orders.', { tools: available() });
 * const answer = conversation.answer('Where is order 7?');
 * ```
 */
export class Conversation {
  /** @param instructions The instructions for the model. */
  constructor(instructions: string, options?: ModelOptions);

  /** All messages so far. */
  readonly messages: Message[];

  /**
   * Adds a text, and returns the answer. It first calls the tools that the model asks for. If a
   * tool fails or is denied, the model gets the reason and can continue. Tools of the host that
   * follow each other in a turn run at the same time.
   */
  answer(text: string): string;

  /** Like `answer`, but other calls and timers run in the meantime. Your own tools can be async. */
  answerAsync(text: string): Promise<string>;
}

/**
 * Sends all messages of a conversation, and returns the next turn. The caller keeps the messages
 * and calls the tools.
 */
export function complete(request: ModelOptions & { messages: Message[] }): Reply;

/** Starts `complete`. Other calls and timers run until the promise has the reply. */
export function completeAsync(request: ModelOptions & { messages: Message[] }): Promise<Reply>;

export type Message =
  | { tag: 'system'; val: string }
  | { tag: 'user'; val: string }
  /** A picture or a file that belongs to the user message before it. `data` is Base64. */
  | { tag: 'attachment'; val: { mediaType: string; data: string } }
  /** An earlier `reply.turn`, unchanged. */
  | { tag: 'assistant'; val: Turn }
  | { tag: 'tool'; val: { id: string; text: string } };

export interface Turn {
  text: string;
  /** The tools that the model wants to call. `arguments` is JSON. */
  calls: Array<{ id: string; name: string; arguments: string }>;
  /** Data for the provider of the model. */
  state: string;
}

export interface Reply {
  turn: Turn;
  stop: 'done' | 'calls' | 'length' | 'filtered';
  /** The model that answered, as `provider/model`. */
  model: string;
  /** Tokens, and the price in millionths of a US dollar. */
  usage: { input: number; cached: number; output: number; cost: number | null };
}
