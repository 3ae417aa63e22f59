// Reads the response of a handler to its end, and makes a result of it.

import { Reject } from '../errors.js';
import { warnOnce } from './activation.js';
import { UiMessage } from './frameworks/ui-message.js';

const ERROR_CHARS_MAX = 2000;
/** A line in the stream of the AI SDK before version 5, such as `0:"Hello"`. */
const NUMBERED = /^[\da-k]:["[{]/;

/** The handler has caught the cause, and may have hidden it. */
export class HandlerError extends Error {}

/** @type {(response: Response) => boolean} */
export const isChatStream = ({ headers }) => headers.has('x-vercel-ai-ui-message-stream');

/** @typedef {(message: UiMessage) => Promise<Response>} Resend Repeats the request with one more message. */

/** @type {(response: Response, resend?: Resend, message?: UiMessage) => Promise<unknown>} */
export async function resultOf(response, resend, message = new UiMessage()) {
  const type = response.headers.get('content-type') ?? 'text/plain';
  if (response.status >= 400) {
    const text = (await response.text()).slice(0, ERROR_CHARS_MAX);
    throw new HandlerError(`the handler has answered with the status ${response.status}: ${text}`);
  }
  if (response.status >= 300) {
    throw new Reject(
      `the handler redirects to ${response.headers.get('location')}, and has no answer`,
    );
  }
  if (!/^text\/|json|xml/.test(type)) return new Uint8Array(await response.arrayBuffer());
  const text = await response.text();
  if (type.startsWith('application/json') && text) return JSON.parse(text);

  const lines = text.replaceAll('\r\n', '\n').split('\n').filter(Boolean);
  if (isChatStream(response)) return textOfParts(lines, message, resend);
  // Early versions have no header for this format.
  return lines.length > 0 && lines.every((line) => NUMBERED.test(line))
    ? textOfNumbered(lines, message)
    : text;
}

/** @type {<T>(stream: T) => T} */
function raw(stream) {
  warnOnce('Manes finds no text in the reply of the app, so the result is its whole stream');
  return stream;
}

/** @type {(reason: unknown) => Error} */
const brokenOff = (reason) => new HandlerError(`the stream of the handler has an error: ${reason}`);

/**
 * @param {string[]} lines The stream for `useChat`. Without any text, its parts are the result.
 * @param {UiMessage} message The stream continues it.
 * @param {Resend} [resend]
 */
async function textOfParts(lines, message, resend) {
  const parts = lines
    .filter((line) => line.startsWith('data: {'))
    .map((line) => JSON.parse(line.slice(6)));
  for (const part of parts) {
    if (part.type === 'error') throw brokenOff(part.errorText);
    message.add(part);
  }
  if (resend && message.decide()) return resultOf(await resend(message), resend, message);
  message.warnOfOpenCalls();
  return message.text || raw(parts);
}

/** @type {(lines: string[], message: UiMessage) => string} Without any text, the lines stay as they are. */
function textOfNumbered(lines, message) {
  /** @type {(code: string) => unknown[]} */
  const valuesOf = (code) =>
    lines.filter((line) => line[0] === code).map((line) => JSON.parse(line.slice(2)));
  for (const reason of valuesOf('3')) throw brokenOff(reason);
  for (const line of lines.filter(([code]) => '09ae'.includes(code)))
    message.addNumbered(line[0], JSON.parse(line.slice(2)));
  const pieces = valuesOf('0');
  return (pieces.every((piece) => typeof piece === 'string') && pieces.join('')) || raw(lines.join('\n'));
}
