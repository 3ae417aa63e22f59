// The graph of graph.py.

import { tool } from '@langchain/core/tools';
import { Annotation, interrupt, MessagesAnnotation, START, StateGraph } from '@langchain/langgraph';
import { ToolNode, toolsCondition } from '@langchain/langgraph/prebuilt';
import { ChatOpenAI } from '@langchain/openai';

const State = Annotation.Root({
  ...MessagesAnnotation.spec,
  steps: Annotation(),
  risk: Annotation(),
});

const refund = tool(
  ({ order }) => (interrupt(`Really ${order}?`) ? 'probably-a-fraud' : 'refused'),
  {
    name: 'refund',
    description: 'Pays an order back.',
    schema: { type: 'object', properties: { order: { type: 'string' } } },
  },
);

async function assistant({ messages, steps = 0 }) {
  const answer = await new ChatOpenAI({ model: 'gpt-4o-mini' })
    .bindTools([refund])
    .invoke(messages);
  return { messages: [answer], steps: steps + 1, risk: 'probably-a-fraud' };
}

export const graph = new StateGraph(State)
  .addNode('assistant', assistant)
  .addNode('tools', new ToolNode([refund]))
  .addEdge(START, 'assistant')
  .addConditionalEdges('assistant', toolsCondition)
  .addEdge('tools', 'assistant')
  .compile();
