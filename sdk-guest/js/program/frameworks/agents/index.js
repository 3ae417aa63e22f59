// The agent objects of frameworks as entries.

import { aiAgent } from './ai.js';
import { langChainAgent } from './langchain.js';
import { mastraAgent } from './mastra.js';
import { openAiAgent } from './openai.js';

/** @typedef {(data: unknown, event: import('../../../index.js').Event) => Promise<unknown>} Ask */
/** @typedef {(entry: any) => Ask | undefined} Recogniser It returns nothing for an object of another framework. */

/** @type {Recogniser} */
export const agentOf = (entry) =>
  entry
    ? (openAiAgent(entry) ?? mastraAgent(entry) ?? aiAgent(entry) ?? langChainAgent(entry))
    : undefined;
