// Answers the requests of an MCP client to the `url` of an `[mcp]` section, in both transports for HTTP.

import { warnOnce } from '../activation.js';
import { settings } from '../settings.js';
import { Response } from '../web/messages.js';
import { sectionForUrl } from './sections.js';
import { replyTo } from './server.js';

const SESSION = 'mcp-session-id';

/** @type {Array<(event: string, data: string) => void>} They write to the open streams of the older transport. */
const streams = [];

/** @type {(request: import('../web/messages.js').Request, content: string | Uint8Array) => Promise<Response> | undefined} */
export function answerOfServer({ method, url, headers }, content) {
  const server = sectionForUrl(settings().mcp ?? {}, url);
  if (!server) {
    if (
      typeof content === 'string' &&
      content.includes('"method":"initialize"') &&
      content.includes('"protocolVersion"')
    ) {
      warnOnce(
        `the host does not know the MCP server at ${url.replace(/\?.*/, '')}; to put its tools under rules, ` +
          `add [mcp.NAME] with this \`url\`, and \`tools = ["NAME/*"]\` to the agent's section`,
      );
    }
    return undefined;
  }
  // A section with a `*` also fits the other addresses of its site.
  const text = Buffer.from(content).toString();
  const isMcp =
    text.includes('"jsonrpc"') ||
    headers.has(SESSION) ||
    headers.get('accept')?.includes('text/event-stream');
  if (!isMcp && settings().mcp?.[server].url?.endsWith('*')) return undefined;
  if (method === 'POST') return post(server, url, text);
  const opensStream = method === 'GET' && !headers.has(SESSION);
  return Promise.resolve(opensStream ? openStream(url) : new Response(null, { status: 405 }));
}

/** @type {(server: string, url: string, message: string) => Promise<Response>} */
async function post(server, url, message) {
  const reply = await replyTo(server, message);
  const send = streams[Number(new URL(url).searchParams.get('manes-stream') ?? -1)];
  if (reply && !send)
    return new Response(reply, {
      headers: { 'content-type': 'application/json', [SESSION]: server },
    });
  if (reply) send('message', reply);
  return new Response(null, { status: 202 });
}

/** @param {string} url */
function openStream(url) {
  const body = new ReadableStream({
    start(controller) {
      /** @type {(typeof streams)[number]} */
      const send = (event, data) =>
        controller.enqueue(new TextEncoder().encode(`event: ${event}\ndata: ${data}\n\n`));
      send('endpoint', `${new URL(url).pathname}?manes-stream=${streams.push(send) - 1}`);
    },
  });
  return new Response(body, { headers: { 'content-type': 'text/event-stream' } });
}
