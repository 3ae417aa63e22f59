// An agent of the AI SDK.

import { openai } from '@ai-sdk/openai';
import { tool, ToolLoopAgent } from 'ai';
import { z } from 'zod';

const weather = tool({
  description: 'Returns the weather in a city.',
  inputSchema: z.object({ city: z.string() }),
  execute: ({ city }) => `sunny in ${city}`,
});

export const agent = new ToolLoopAgent({ model: openai('gpt-4o-mini'), tools: { weather } });
