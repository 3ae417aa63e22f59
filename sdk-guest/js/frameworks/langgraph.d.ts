/**
 * The host for programs on LangGraph and LangChain.
 *
 * @module
 */

import type { DynamicStructuredTool } from '@langchain/core/tools';
import { MemorySaver } from '@langchain/langgraph';

/**
 * Returns the tools that the agent has a grant for: `createAgent({ model, tools: hostTools() })`.
 * `bank/pay` has the name `bank_pay`. If a call fails or is denied, the model gets the reason.
 */
export function hostTools(): DynamicStructuredTool[];

/**
 * A checkpointer in the memory of the event's thread: `builder.compile({ checkpointer: new ThreadSaver() })`.
 * It needs the grant `memory = ["thread/*"]`. Later events see the newest checkpoint of each `thread_id`,
 * but not its history.
 */
export class ThreadSaver extends MemorySaver {
  /** @param prefix The beginning of its keys, `thread/langgraph/` by default. */
  constructor(prefix?: string);
}
