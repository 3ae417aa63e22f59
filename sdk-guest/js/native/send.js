// Sends one HTTP request of a hooked client: to a server of the program, a model, an MCP server, or the network.

import * as http from '#http';
import * as relay from '#relay';
import { call, CallError } from '../errors.js';
import { activation } from '../program/activation.js';
import { answerOfServer } from '../program/mcp/http.js';
import { answerOfModel, refusal } from '../program/models.js';
import { HOST_HEADERS, without } from '../program/web/redirects.js';
import { forHost, forNode } from './header.js';
import { Response as Answer } from './layer/messages.js';
import { abandon, whenEnded } from './requests.js';
import { askServer, serverAt } from './servers.js';

/** @typedef {{ method: string, url: string, headers: Headers, body: Buffer }} Outgoing */

/** @type {(outgoing: Outgoing, signal: AbortSignal) => Promise<Answer>} */
export async function send(outgoing, signal) {
  signal.throwIfAborted();
  const server = serverAt(new URL(outgoing.url));
  if (server) return askServer(server, outgoing, signal);
  activation.hasActed = true;
  const [request, text] = [/** @type {any} */ ({ ...outgoing, signal }), String(outgoing.body)];
  /** @type {any} */
  const answer = answerOfModel(request, text) ?? answerOfServer(request, text);
  if (answer) return answer;

  const id = startPlain(outgoing);
  await new Promise((resolve, reject) => {
    function abort() {
      abandon(id);
      reject(signal.reason);
    }
    signal.addEventListener('abort', abort);
    whenEnded(id).then(() => resolve(signal.removeEventListener('abort', abort)));
  });
  return finishPlain(id);
}

/** @type {(outgoing: Outgoing) => Answer} */
export function sendBlocking(outgoing) {
  /** @type {(judged: import('../program/own/dispatched.js').Judged, model: string, request: any) => any} */
  function ask(judged, model, { headers }) {
    const { format, betas, type, encode } = judged.route;
    try {
      for (let whole = ''; ; ) {
        const { text, isLast } = judged.passed(call(relay.finish, relay.start({ model, format, betas, body: judged.body() })));
        whole += text;
        if (isLast) return new Answer(encode(whole), { headers: { 'content-type': type } });
      }
    } catch (error) {
      if (error instanceof CallError) return refusal(error, headers);
      throw error;
    }
  }
  /** @type {any} */
  const answer = answerOfModel(/** @type {any} */ (outgoing), outgoing.body, ask);
  return answer ?? finishPlain(startPlain(outgoing));
}

/** @type {(outgoing: Outgoing) => any} */
function startPlain(outgoing) {
  return http.start({ ...outgoing, headers: without([...outgoing.headers], HOST_HEADERS).map(forHost) });
}

/** @type {(id: number) => Answer} */
function finishPlain(id) {
  try {
    const { body, status, headers } = call(http.finish, id);
    return new Answer(body, { status, headers: headers.map(forNode) });
  } catch (/** @type {any} */ cause) {
    throw new TypeError(`fetch failed: ${cause.message}`, { cause });
  }
}
