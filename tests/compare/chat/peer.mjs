// Serves an agent in the working folder from one Node process, with its threads in memory: peer.mjs PORT MODEL_URL SOURCE
import { createServer } from "node:http";
import { json } from "node:stream/consumers";
import { pathToFileURL } from "node:url";

const [port, url, source] = process.argv.slice(2);
Object.assign(process.env, { OPENAI_API_KEY: "none", OPENAI_BASE_URL: `${url}/v1` });
const { POST, answer = askRoute } = await import(pathToFileURL(source).href);
const threads = new Map();

/** @type {(text: string, thread: string) => AsyncGenerator<string>} Like Manes, it keeps only the texts of a thread. */
async function* askRoute(text, thread) {
  const messages = [...(threads.get(thread) ?? []), { role: "user", parts: [{ type: "text", text }] }];
  const { body } = await POST(new Request(url, { method: "POST", body: JSON.stringify({ messages }) }));
  let whole = "";
  for await (const bytes of body) {
    const line = Buffer.from(bytes).toString();
    if (!line.startsWith('data: {"type":"text-delta"')) continue;
    const { delta } = JSON.parse(line.slice(6));
    whole += delta;
    yield delta;
  }
  threads.set(thread, [...messages, { role: "assistant", parts: [{ type: "text", text: whole }] }]);
}

// Under load, Node would close a connection on which the next request is already waiting.
createServer({ keepAliveTimeout: 0 }, async (request, response) => {
  const { user, messages } = await json(request);
  response.writeHead(200, { "content-type": "text/event-stream" });
  for await (const content of answer(messages.at(-1).content, user)) {
    response.write(`data: ${JSON.stringify({ choices: [{ delta: { content } }] })}\n\n`);
  }
  response.end();
}).listen(Number(port), "127.0.0.1", 4096);
