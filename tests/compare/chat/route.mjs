// The same agent on `ai`, as a route for `useChat`. measure.py writes texts.mjs.
import { openai } from "@ai-sdk/openai";
import { convertToModelMessages, stepCountIs, streamText, tool } from "ai";
import { z } from "zod";
import { PROMPT, WORDS } from "./texts.mjs";

const word = () => WORDS[Math.floor(Math.random() * WORDS.length)];

const look = tool({
  description: "Returns an order.",
  inputSchema: z.object({ n: z.number().int() }),
  execute: async () => Array.from({ length: 170 }, word).join(" "),
});

/** @param {Request} request */
export async function POST(request) {
  const { messages } = await request.json();
  return streamText({
    model: openai.chat("m"),
    system: PROMPT,
    messages: await convertToModelMessages(messages),
    tools: { look },
    stopWhen: stepCountIs(1000),
  }).toUIMessageStreamResponse();
}
