/**
 * The host for programs on Vercel's `ai`.
 *
 * @module
 */

import type { ToolSet } from 'ai';

/**
 * Returns the tools that the agent has a grant for: `generateText({ model, prompt, tools: hostTools() })`.
 * `bank/pay` has the name `bank_pay`. If a call fails or is denied, the model gets the reason.
 */
export function hostTools(): ToolSet;
