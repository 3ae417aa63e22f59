import { tool } from '@openai/agents';
import { toolsForModels } from '../program/frameworks/tools.js';

export { ThreadSession } from '../program/frameworks/session.js';

// Strict mode accepts only a part of JSON Schema. The host checks the arguments anyway.
export const hostTools = () =>
  toolsForModels().map((options) => tool({ ...options, strict: false }));
