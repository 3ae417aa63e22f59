import { tool } from '@langchain/core/tools';
import { END, MemorySaver, MessagesAnnotation, START, StateGraph } from '@langchain/langgraph';
import { ToolNode, toolsCondition } from '@langchain/langgraph/prebuilt';
import { ChatOpenAI } from '@langchain/openai';
import OpenAI from 'openai';
import { z } from 'zod';

const QUESTION = 'What is the weather in Oslo?';
const Place = z.object({ city: z.string() });
const Report = z.object({ city: z.string(), degrees: z.number().int() });
const atStart = { startId: crypto.randomUUID(), startRandom: Math.random(), startTime: Date.now() };

const model = new ChatOpenAI({ model: 'gpt-4o-mini' });
const weather = tool(({ city }) => `sunny in ${city}`, {
  name: 'weather',
  description: 'Returns the weather in a city.',
  schema: Place,
});
const withTools = model.bindTools([weather]);
const graph = new StateGraph(MessagesAnnotation)
  .addNode('model', async ({ messages }) => ({ messages: [await withTools.invoke(messages)] }))
  .addNode('tools', new ToolNode([weather]))
  .addEdge(START, 'model')
  .addConditionalEdges('model', toolsCondition, ['tools', END])
  .addEdge('tools', 'model')
  .compile();
const input = { messages: [{ role: 'user', content: QUESTION }] };

async function ask(prompt: string) {
  return (await model.invoke(prompt)).text;
}

const cases = {
  async tools() {
    return (await graph.invoke(input)).messages.at(-1)?.text;
  },

  async stream() {
    const pieces: string[] = [];
    for await (const [message] of await graph.stream(input, { streamMode: 'messages' })) {
      if (message.type === 'ai') pieces.push(message.text);
    }
    return { text: pieces.join(''), pieces: pieces.filter(Boolean).length };
  },

  async structured() {
    return await model.withStructuredOutput(Report).invoke(QUESTION);
  },

  concurrent: (count: number) =>
    Promise.all(Array.from({ length: count }, (_, index) => ask(`Question ${index}`))),

  async fresh() {
    const idle = new StateGraph(MessagesAnnotation)
      .addNode('idle', () => ({}))
      .addEdge(START, 'idle')
      .compile({ checkpointer: new MemorySaver() });
    const thread = { configurable: { thread_id: '1' } };
    const { messages } = await idle.invoke(input, thread);
    const { config, createdAt } = await idle.getState(thread);
    return {
      ...atStart,
      message: messages[0].id,
      checkpoint: config.configurable?.checkpoint_id,
      createdAt,
    };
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
