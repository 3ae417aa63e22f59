/**
 * The host for programs on the OpenAI Agents SDK.
 *
 * @module
 */

import type { AgentInputItem, Tool } from '@openai/agents';

/**
 * Returns the tools that the agent has a grant for: `new Agent({ name, tools: hostTools() })`.
 * `bank/pay` has the name `bank_pay`. If a call fails or is denied, the model gets the reason.
 */
export function hostTools(): Tool[];

/**
 * A session in the memory of the event's thread: `run(agent, text, { session: new ThreadSession() })`.
 * It needs the grant `memory = ["thread/*"]`.
 */
export class ThreadSession {
  /** @param prefix The beginning of its keys, `thread/session/` by default. */
  constructor(prefix?: string);
  getSessionId(): Promise<string>;
  getItems(limit?: number): Promise<AgentInputItem[]>;
  addItems(items: AgentInputItem[]): Promise<void>;
  popItem(): Promise<AgentInputItem | undefined>;
  clearSession(): Promise<void>;
}
