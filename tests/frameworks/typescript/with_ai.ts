import { openai } from '@ai-sdk/openai';
import { APICallError, generateId, generateText, Output, stepCountIs, streamText, tool } from 'ai';
import { z } from 'zod';

const QUESTION = 'What is the weather in Oslo?';
const Place = z.object({ city: z.string() });
const Report = z.object({ city: z.string(), degrees: z.number().int() });
const atStart = { startId: crypto.randomUUID(), startRandom: Math.random(), startTime: Date.now() };

const model = openai('gpt-4o-mini');
const weather = tool({
  description: 'Returns the weather in a city.',
  inputSchema: Place,
  execute: ({ city }) => `sunny in ${city}`,
});
const request = { model, prompt: QUESTION, tools: { weather }, stopWhen: stepCountIs(5) };

async function ask(prompt: string) {
  return (await generateText({ model: 'openai/gpt-4o-mini', prompt })).text;
}

const cases = {
  async tools() {
    return (await generateText(request)).text;
  },

  async stream() {
    const pieces: string[] = [];
    for await (const text of streamText(request).textStream) pieces.push(text);
    return { text: pieces.join(''), pieces: pieces.filter(Boolean).length };
  },

  async structured() {
    return (
      await generateText({ model, prompt: QUESTION, output: Output.object({ schema: Report }) })
    ).output;
  },

  concurrent: (count: number) =>
    Promise.all(Array.from({ length: count }, (_, index) => ask(`Question ${index}`))),

  async fresh() {
    return { ...atStart, id: generateId() };
  },

  async refused() {
    try {
      return await ask(QUESTION);
    } catch (error) {
      if (!APICallError.isInstance(error)) throw error;
      return { status: error.statusCode, message: error.message };
    }
  },
};

export function answer(data: { case: keyof typeof cases; count: number }) {
  return cases[data.case](data.count);
}
