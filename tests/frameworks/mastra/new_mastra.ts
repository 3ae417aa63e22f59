// A Mastra with one agent, whose memory is in a file.

import { Agent } from '@mastra/core/agent';
import { Mastra } from '@mastra/core/mastra';
import { createTool } from '@mastra/core/tools';
import { LibSQLStore } from '@mastra/libsql';
import { Memory } from '@mastra/memory';
import { z } from 'zod';

const weather = createTool({
  id: 'weather',
  description: 'Returns the weather in a city.',
  inputSchema: z.object({ city: z.string() }),
  execute: async ({ city }) => `sunny in ${city}`,
});

const forecaster = new Agent({
  id: 'forecaster',
  name: 'Forecaster',
  instructions: 'Answer briefly.',
  model: 'openai/gpt-4o-mini',
  tools: { weather },
  memory: new Memory(),
});

export const mastra = new Mastra({
  agents: { forecaster },
  storage: new LibSQLStore({ id: 'storage', url: 'file:./mastra.db' }),
});
