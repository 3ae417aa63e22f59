// An `AgentExecutor` of LangChain, or another runnable that is no graph.

import { converse } from '../turns.js';

/** @type {import('./index.js').Recogniser} */
export function langChainAgent(runnable) {
  if (!runnable.lc_runnable) return undefined;
  const isExecutor = runnable.agent && runnable.tools;
  return async (data, event) => {
    if (!isExecutor || typeof data !== 'string') return runnable.invoke(data);
    // These are the names in the prompts of LangChain's manual.
    return converse(event, data, async (messages) => {
      const history = messages.slice(0, -1).map(({ role, content }) => [role, content]);
      return { result: (await runnable.invoke({ input: data, chat_history: history })).output };
    });
  };
}
