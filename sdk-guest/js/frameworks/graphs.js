// Lets the graphs of LangGraph handle events, and lets `interrupt` ask people.

import { CallError } from '../errors.js';
import { activation, warnOnce } from '../program/activation.js';
import { conversation } from '../program/input.js';
import { available, call } from '../tools.js';

/** @type {string[] | undefined} */
let tools;

/** Returns the first tool `people/GROUP` of the agent. */
function people() {
  tools ??= available().map(({ name }) => name);
  return tools.find((name) => name.startsWith('people/'));
}

/** `interrupt` calls this before it stops a graph. */
export function noteInterrupt() {
  if (people()) return;
  warnOnce(
    '`interrupt` stops the graph, and nobody is asked; to ask people, grant `tools = ["people/GROUP"]` and add `[people.GROUP]`',
  );
}

/** @type {(group: string, question: unknown) => unknown} */
function ask(group, question) {
  try {
    return /** @type {{ answer: unknown }} */ (
      call(group, { question: question ?? null, answer: true }).data
    ).answer;
  } catch (error) {
    if (error instanceof CallError && error.code === 'denied') return false;
    throw error;
  }
}

/** @type {(question: any, answer: unknown) => unknown} LangChain's middleware wants a decision for each action. */
function fitted(question, answer) {
  const actions = question?.actionRequests ?? question?.action_requests;
  if (typeof answer !== 'boolean' || !Array.isArray(actions)) return answer;
  return { decisions: actions.map(() => ({ type: answer ? 'approve' : 'reject' })) };
}

/**
 * @param {{ prototype: any }} Pregel The class of all compiled graphs.
 * @param {new (options: { resume: unknown }) => unknown} Command
 * @param {new () => object} MemorySaver
 */
export function adaptGraphs({ prototype }, Command, MemorySaver) {
  // `invoke`, `stream` and `streamEvents` all use this method.
  const { _streamIterator: iterate } = prototype;

  /** The author has not asked for this checkpointer, so it causes no warning. */
  class InterruptSaver extends MemorySaver {}

  /** @type {(graph: any, group: string, input: unknown, options: any) => AsyncGenerator<unknown>} */
  async function* answering(graph, group, input, options) {
    const modes = [options.streamMode ?? graph.streamMode].flat();
    const namesMode =
      Array.isArray(options.streamMode) || (options.encoding && !('version' in options));
    const streamMode = [...new Set([...modes, 'updates'])];
    /** @type {Map<string, unknown>} */
    const questions = new Map();
    for await (const chunk of iterate.call(graph, input, { ...options, streamMode })) {
      const [mode, payload] = chunk.slice(-2);
      const interrupts = payload?.__interrupt__ ?? [];
      for (const { id, value } of interrupts) questions.set(id, value);
      if (interrupts.length > 0 || (mode === 'updates' && !modes.includes(mode))) continue;
      if (namesMode) yield chunk;
      else yield options.subgraphs ? [chunk[0], payload] : payload;
    }
    if (questions.size === 0) return;
    const resume = Object.fromEntries(
      [...questions].map(([id, question]) => [id, fitted(question, ask(group, question))]),
    );
    const { checkpoint_id: _, ...configurable } = options.configurable ?? {};
    yield* answering(graph, group, new Command({ resume }), {
      ...options,
      configurable,
      runId: undefined,
    });
  }

  /** @type {(this: any, input: unknown, options: any) => AsyncGenerator<unknown>} */
  prototype._streamIterator = function (input, options = {}) {
    const isNested = options.configurable?.__pregel_read !== undefined;
    if (!isNested && activation.event?.thread && this.checkpointer?.constructor === MemorySaver) {
      warnOnce(
        'MemorySaver forgets the conversation after this event; to keep it, use ThreadSaver of manes/langgraph',
      );
    }
    const group = this.checkpointer && !isNested && people();
    return group ? answering(this, group, input, options) : iterate.call(this, input, options);
  };

  /** @type {(this: any, runnable: any, data: unknown, event: import('../index.js').Event) => Promise<unknown>} */
  prototype.handleManesEvent = async function (runnable, data, event) {
    // A graph for LangGraph's server has no checkpointer, but `interrupt` needs one.
    if (this.checkpointer === undefined && people()) this.checkpointer = new InterruptSaver();
    const isChat = typeof data === 'string' && 'messages' in this.channels;
    const input = isChat ? { messages: conversation(event, data) } : data;
    const state = await runnable.invoke(input, {
      configurable: { thread_id: event.thread ?? event.flow },
    });
    const last = isChat && !state?.__interrupt__ ? state?.messages?.at(-1) : undefined;
    return last?.text ?? last?.content ?? state;
  };
}
