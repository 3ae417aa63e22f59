// Passes each piece of the answer through LangGraph.js. If the manifest names the graph itself, only the host sees the pieces.
import { graph } from "./agent.mjs";

/** @param {string} text */
export async function* answer(text, thread = "chat") {
  const messages = [{ role: "user", content: text }];
  const options = { configurable: { thread_id: thread }, streamMode: "messages" };
  for await (const [{ type, content }] of await graph.stream({ messages }, options)) {
    if (type !== "tool" && content) yield content;
  }
}
