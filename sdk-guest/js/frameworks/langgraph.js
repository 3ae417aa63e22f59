import { tool } from '@langchain/core/tools';
import { toolsForModels } from './tools.js';

export { ThreadSaver } from './saver.js';

export const hostTools = () =>
  toolsForModels().map(({ execute, parameters, ...rest }) =>
    tool(execute, { ...rest, schema: parameters }),
  );
