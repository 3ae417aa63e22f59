// The graph of measure.py for LangGraph.js. That script writes texts.mjs.
import { tool } from "@langchain/core/tools";
import { MemorySaver } from "@langchain/langgraph";
import { createReactAgent } from "@langchain/langgraph/prebuilt";
import { ChatOpenAI } from "@langchain/openai";
import { z } from "zod";
import { PROMPT, WORDS } from "./texts.mjs";

const word = () => WORDS[Math.floor(Math.random() * WORDS.length)];

const look = tool(async () => Array.from({ length: 170 }, word).join(" "), {
  name: "look",
  description: "Returns an order.",
  schema: z.object({ n: z.number().int() }),
});

export const graph = createReactAgent({
  llm: new ChatOpenAI({ model: "m" }),
  tools: [look],
  prompt: PROMPT,
  checkpointer: new MemorySaver(),
});
