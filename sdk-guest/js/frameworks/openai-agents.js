import { tool } from '@openai/agents';
import { toolsForModels } from './tools.js';

export { ThreadSession } from './session.js';

// Strict mode accepts only a part of JSON Schema. The host checks the arguments anyway.
export const hostTools = () =>
  toolsForModels().map((options) => tool({ ...options, strict: false }));
