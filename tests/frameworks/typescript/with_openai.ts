import OpenAI, { toFile } from 'openai';
import { zodFunction, zodTextFormat } from 'openai/helpers/zod';
import { z } from 'zod';

const QUESTION = 'What is the weather in Oslo?';
const Place = z.object({ city: z.string() });
const Report = z.object({ city: z.string(), degrees: z.number().int() });
const atStart = { startId: crypto.randomUUID(), startRandom: Math.random(), startTime: Date.now() };

const client = new OpenAI();
const model = 'gpt-4o-mini';
const weather = zodFunction({
  name: 'weather',
  description: 'Returns the weather in a city.',
  parameters: Place,
  function: ({ city }) => `sunny in ${city}`,
});
const request = {
  model,
  tools: [weather],
  messages: [{ role: 'user' as const, content: QUESTION }],
};

async function ask(prompt: string) {
  const { choices } = await client.chat.completions.create({
    model,
    messages: [{ role: 'user', content: prompt }],
  });
  return choices[0].message.content;
}

const cases = {
  async tools() {
    return await client.chat.completions.runTools(request).finalContent();
  },

  async stream() {
    const pieces: string[] = [];
    for await (const chunk of client.chat.completions.runTools({ ...request, stream: true })) {
      pieces.push(chunk.choices[0]?.delta.content ?? '');
    }
    return { text: pieces.join(''), pieces: pieces.filter(Boolean).length };
  },

  async structured() {
    const text = { format: zodTextFormat(Report, 'report') };
    return (await client.responses.parse({ model, input: QUESTION, text })).output_parsed;
  },

  concurrent: (count: number) =>
    Promise.all(Array.from({ length: count }, (_, index) => ask(`Question ${index}`))),

  async fresh() {
    const file = await toFile(Buffer.from('text'), 'note.txt');
    return { ...atStart, fileTime: file.lastModified, random: Math.random() };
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
