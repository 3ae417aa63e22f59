import Anthropic, { toFile } from '@anthropic-ai/sdk';
import { betaZodTool } from '@anthropic-ai/sdk/helpers/beta/zod';
import { zodOutputFormat } from '@anthropic-ai/sdk/helpers/zod';
import { z } from 'zod';

const QUESTION = 'What is the weather in Oslo?';
const Place = z.object({ city: z.string() });
const Report = z.object({ city: z.string(), degrees: z.number().int() });
const atStart = { startId: crypto.randomUUID(), startRandom: Math.random(), startTime: Date.now() };

const client = new Anthropic();
const weather = betaZodTool({
  name: 'weather',
  description: 'Returns the weather in a city.',
  inputSchema: Place,
  run: ({ city }) => `sunny in ${city}`,
});

const request = (content: string) => ({
  model: 'claude-haiku-4-5',
  max_tokens: 8000,
  messages: [{ role: 'user' as const, content }],
});

const textOf = ({ content }: Anthropic.Message | Anthropic.Beta.BetaMessage) =>
  content.map((block) => (block.type === 'text' ? block.text : '')).join('');

async function ask(prompt: string) {
  return textOf(await client.messages.create(request(prompt)));
}

const cases = {
  async tools() {
    return textOf(
      await client.beta.messages
        .toolRunner({ ...request(QUESTION), tools: [weather] })
        .runUntilDone(),
    );
  },

  async stream() {
    const pieces: string[] = [];
    for await (const turn of client.beta.messages.toolRunner({
      ...request(QUESTION),
      tools: [weather],
      stream: true,
    })) {
      await turn.on('text', (text) => pieces.push(text)).done();
    }
    return { text: pieces.join(''), pieces: pieces.filter(Boolean).length };
  },

  async structured() {
    const format = zodOutputFormat(Report);
    return (await client.messages.parse({ ...request(QUESTION), output_config: { format } }))
      .parsed_output;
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
      if (!(error instanceof Anthropic.APIError)) throw error;
      return { status: error.status, message: error.message };
    }
  },
};

export function answer(data: { case: keyof typeof cases; count: number }) {
  return cases[data.case](data.count);
}
