import { openai } from '@ai-sdk/openai';
import { Annotation, interrupt, MemorySaver, START, StateGraph } from '@langchain/langgraph';
import { createReactAgent } from '@langchain/langgraph/prebuilt';
import { ChatOpenAI } from '@langchain/openai';
import { Agent, run } from '@openai/agents';
import { generateText, stepCountIs } from 'ai';
import { hostTools as aiTools } from 'manes/ai';
import { hostTools as graphTools, ThreadSaver } from 'manes/langgraph';
import { hostTools as agentTools, ThreadSession } from 'manes/openai-agents';

const QUESTION = 'What is the weather in Oslo?';
const model = 'gpt-4o-mini';
const llm = new ChatOpenAI({ model });
const thread = { configurable: { thread_id: '1' } };

const tools = {
  async langgraph() {
    const { messages } = await createReactAgent({ llm, tools: graphTools() }).invoke({
      messages: [QUESTION],
    });
    return messages.at(-1)?.text;
  },
  async agents() {
    return (await run(new Agent({ name: 'forecaster', model, tools: agentTools() }), QUESTION))
      .finalOutput;
  },
  async ai() {
    const request = {
      model: openai(model),
      prompt: QUESTION,
      tools: aiTools(),
      stopWhen: stepCountIs(5),
    };
    return (await generateText(request)).text;
  },
};

const remember = {
  async langgraph(text: string) {
    const graph = createReactAgent({ llm, tools: [], checkpointer: new ThreadSaver() });
    return (await graph.invoke({ messages: [text] }, thread)).messages.at(-1)?.text;
  },
  async agents(text: string) {
    return (
      await run(new Agent({ name: 'assistant', model }), text, { session: new ThreadSession() })
    ).finalOutput;
  },
};

async function askPerson() {
  const graph = new StateGraph(
    Annotation.Root({ advice: Annotation<string>, colour: Annotation<unknown> }),
  )
    .addNode('model', async () => ({ advice: (await llm.invoke('Suggest a colour.')).text }))
    .addNode('person', () => ({ colour: interrupt('Which colour?') }))
    .addEdge(START, 'model')
    .addEdge('model', 'person')
    .compile({ checkpointer: new MemorySaver() });
  return (await graph.invoke({}, thread)).colour;
}

function failAfterTool() {
  const graph = createReactAgent({
    llm,
    tools: graphTools(),
    checkpointer: new ThreadSaver(),
    prompt({ messages }) {
      if (messages.at(-1)?.type === 'tool') throw new Error('out of paper');
      return messages;
    },
  });
  return graph.invoke({ messages: [QUESTION] }, thread);
}

type Data =
  | { case: 'tools'; library: keyof typeof tools }
  | { case: 'remember'; library: keyof typeof remember; text: string }
  | { case: 'interrupt' | 'fail' };

export function answer(data: Data) {
  if (data.case === 'fail') return failAfterTool();
  if (data.case === 'tools') return tools[data.library]();
  return data.case === 'remember' ? remember[data.library](data.text) : askPerson();
}
