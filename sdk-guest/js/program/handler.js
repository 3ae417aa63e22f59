// Gives an event to a handler from `Request` to `Response`, or to an app with the method `fetch`.

import { Reject } from '../errors.js';
import { people } from './frameworks/people.js';
import { converse, historyAfter } from './frameworks/turns.js';
import { UiMessage } from './frameworks/ui-message.js';
import { filled, inputOf, messagesField, textOf } from './input.js';
import { isChatStream, resultOf } from './response.js';
import { settings } from './settings.js';
import { program } from './source.js';

/**
 * @param {any} entry
 * @param {string} route Such as `POST /api/chat`.
 * @param {Record<string, unknown> | undefined} shaped The body that the manifest's `input` has made of a text.
 * @param {import('../index.js').Event} event
 */
export async function askRoute(entry, route, shaped, event) {
  const [method, path] = filled(route, event, textOf(event) ?? '', encodeURIComponent).split(' ');
  if (route.includes('{') && /^[^?]*\/\.\.?([/?]|$)/.test(path))
    throw new Reject(`the path ${path} would lead to another route than ${route}`);
  const url = new URL(`http://localhost${path}`);

  /** @param {any} body */
  async function send(body) {
    const headers = {
      'content-type': typeof body === 'string' ? 'application/json' : event.contentType,
    };
    const request = new Request(url, { method, headers, ...(method !== 'GET' && { body }) });
    // The additions are those of Next.js.
    Object.assign(request, { nextUrl: url });
    const response = await (typeof entry === 'function'
      ? entry(request, { params: Promise.resolve({}) })
      : entry?.fetch?.(request, process.env));
    if (response instanceof Response) return response;
    throw new Reject(
      `${program.name} in ${program.source} has returned no Response, as \`route\` requires`,
    );
  }

  /** @type {(body: any, field: string) => import('./response.js').Resend} */
  const resending = (body, field) => (message) =>
    send(JSON.stringify({ ...body, [field]: [...body[field], message] }));

  const text = textOf(event);
  if (text === undefined) {
    const [response, body] = [await send(event.data), /** @type {any} */ (inputOf(event))];
    // Without people, whoever sends the messages can also send an approval.
    const asks = isChatStream(response) && Array.isArray(body?.messages) && people();
    return resultOf(response, asks ? resending(body, 'messages') : undefined);
  }
  const field = shaped ? messagesField(settings().input) : 'messages';
  if (!field) return resultOf(await send(JSON.stringify(shaped)));
  return converse(event, text, async (turns) => {
    const { messages, ...rest } = chatBody(turns, event);
    // A route that takes the text apart is not written for `useChat`.
    const isApart = shaped?.[field] === '{history}';
    const given = isApart ? turns.slice(0, -1) : messages;
    const body = { ...rest, ...shaped, [field]: given };
    const [response, reply] = [await send(JSON.stringify(body)), new UiMessage()];
    const result = await resultOf(response, resending(body, field), reply);
    if (isApart) return { result, history: historyAfter(result, turns) };
    return { result, history: reply.history && [...turns, ...reply.history] };
  });
}

/** @type {(messages: any[], event: import('../index.js').Event) => Record<string, unknown>} Returns what `useChat` of the AI SDK sends. */
function chatBody(messages, event) {
  const id = event.thread ?? event.flow;
  if (!program.hasParts) return { id, messages };
  const withParts = messages.map(({ role, content, parts }, index) => ({
    id: `${id}-${index}`,
    role,
    parts: parts ?? (typeof content === 'string' ? [{ type: 'text', text: content }] : content),
  }));
  return { id, messages: withParts, trigger: 'submit-message' };
}
