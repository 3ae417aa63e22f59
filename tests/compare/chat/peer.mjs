// Serves the graph in the working folder from one Node process, with its threads in memory: peer.mjs PORT MODEL_URL
import { createServer } from "node:http";
import { json } from "node:stream/consumers";
import { pathToFileURL } from "node:url";

const [port, url] = process.argv.slice(2);
Object.assign(process.env, { OPENAI_API_KEY: "none", OPENAI_BASE_URL: `${url}/v1` });
const { graph } = await import(pathToFileURL("agent.mjs").href);

createServer(async (request, response) => {
  const { user, messages } = await json(request);
  const options = { configurable: { thread_id: user }, streamMode: "messages" };
  response.writeHead(200, { "content-type": "text/event-stream" });
  for await (const [{ type, content }] of await graph.stream({ messages }, options)) {
    if (type !== "tool" && content) response.write(`data: ${JSON.stringify({ choices: [{ delta: { content } }] })}\n\n`);
  }
  response.end();
}).listen(Number(port), "127.0.0.1", 4096);
