import { Agent, generateSpanId, generateTraceId, MemorySession, run, tool } from '@openai/agents';
import OpenAI from 'openai';
import { z } from 'zod';

const QUESTION = 'What is the weather in Oslo?';
const Place = z.object({ city: z.string() });
const Report = z.object({ city: z.string(), degrees: z.number().int() });
const atStart = { startId: crypto.randomUUID(), startRandom: Math.random(), startTime: Date.now() };

const model = 'gpt-4o-mini';
const weather = tool({
  name: 'weather',
  description: 'Returns the weather in a city.',
  parameters: Place,
  execute: ({ city }) => `sunny in ${city}`,
});
const forecaster = new Agent({
  name: 'forecaster',
  instructions: 'Answer briefly.',
  model,
  tools: [weather],
});

async function ask(prompt: string) {
  return (await run(new Agent({ name: 'assistant', model }), prompt)).finalOutput;
}

const cases = {
  async tools() {
    return (await run(forecaster, QUESTION)).finalOutput;
  },

  async stream() {
    const pieces: string[] = [];
    const result = await run(forecaster, QUESTION, { stream: true });
    for await (const text of result.toTextStream()) pieces.push(text);
    await result.completed;
    return { text: pieces.join(''), pieces: pieces.filter(Boolean).length };
  },

  async structured() {
    return (await run(new Agent({ name: 'reporter', model, outputType: Report }), QUESTION))
      .finalOutput;
  },

  concurrent: (count: number) =>
    Promise.all(Array.from({ length: count }, (_, index) => ask(`Question ${index}`))),

  async fresh() {
    const session = await new MemorySession().getSessionId();
    return { ...atStart, session, trace: generateTraceId(), span: generateSpanId() };
  },

  async refused() {
    try {
      return await ask(QUESTION);
    } catch (error) {
      if (!(error instanceof OpenAI.APIError)) throw error;
      return { status: error.status, message: error.message };
    }
  },
};

export function answer(data: { case: keyof typeof cases; count: number }) {
  return cases[data.case](data.count);
}
