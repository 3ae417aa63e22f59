import { tool } from '@langchain/core/tools';
import { MemorySaver } from '@langchain/langgraph';
import { threadSaverOf } from '../program/frameworks/saver.js';
import { toolsForModels } from '../program/frameworks/tools.js';

export const ThreadSaver = threadSaverOf(MemorySaver);

export const hostTools = () =>
  toolsForModels().map(({ execute, parameters, ...rest }) =>
    tool(execute, { ...rest, schema: parameters }),
  );
