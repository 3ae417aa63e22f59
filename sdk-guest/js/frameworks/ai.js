import { jsonSchema, tool } from 'ai';
import { toolsForModels } from '../program/frameworks/tools.js';

export const hostTools = () =>
  Object.fromEntries(
    toolsForModels().map(({ name, parameters, ...rest }) => [
      name,
      tool({ ...rest, inputSchema: jsonSchema(parameters), strict: false }),
    ]),
  );
