/**
 * Requests to models in the format of a provider, for streams and for settings that `manes/models` does not
 * have. They need the same grants. A call that fails throws a `CallError`.
 *
 * ```js
 * import * as relay from 'manes/relay';
 *
 * const { choices } = relay.send('chat', { messages: [{ role: 'user', content: 'Hello' }], seed: 7 });
 * ```
 *
 * @module
 */

/** OpenAI's Chat Completions or Responses, or Anthropic's Messages. */
export type Format = 'chat' | 'responses' | 'messages';

/** The request, as the provider documents it. */
export interface Body {
  /** The name of a model in the manifest, without it `default`. */
  model?: string;
  [setting: string]: unknown;
}

export interface Options {
  /** The features for the header `anthropic-beta`. */
  betas?: string[];
}

/** Sends a request, and returns the answer in the same format, whichever provider the model has. */
export function send<Answer = any>(format: Format, body: Body, options?: Options): Answer;

/** Starts `send`. Other calls and timers run until the promise has the answer. */
export function sendAsync<Answer = any>(
  format: Format,
  body: Body,
  options?: Options,
): Promise<Answer>;

/** Yields the events of the answer while they arrive. Leaving the loop early cancels the request. */
export function stream<Event = any>(
  format: Format,
  body: Body,
  options?: Options,
): Generator<Event, void>;
