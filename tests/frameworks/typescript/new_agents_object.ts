// An agent of the OpenAI Agents SDK.

import { Agent, tool } from '@openai/agents';
import { z } from 'zod';

const weather = tool({
  name: 'weather',
  description: 'Returns the weather in a city.',
  parameters: z.object({ city: z.string() }),
  execute: ({ city }) => `sunny in ${city}`,
});

export const agent = new Agent({ name: 'Forecaster', tools: [weather] });
