// Lets the graphs of LangGraph handle events, and lets `interrupt` ask people.

import { CallError } from '../errors.js';
import { available, call } from '../tools.js';

/** @type {string[] | undefined} */
let tools;

/** Returns the first tool `people/GROUP` of the agent. */
function people() {
  tools ??= available().map(({ name }) => name);
  return tools.find((name) => name.startsWith('people/'));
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

/**
 * @param {{ prototype: any }} Pregel The class of all compiled graphs.
 * @param {new (options: { resume: unknown }) => unknown} Command
 * @param {new () => unknown} MemorySaver
 */
export function adaptGraphs({ prototype }, Command, MemorySaver) {
  // `invoke`, `stream` and `streamEvents` all use this method.
  const { _streamIterator: iterate } = prototype;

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
      [...questions].map(([id, question]) => [id, ask(group, question)]),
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
    const group = this.checkpointer && !isNested && people();
    return group ? answering(this, group, input, options) : iterate.call(this, input, options);
  };

  /** @type {(this: any, runnable: any, data: unknown, thread: string) => Promise<unknown>} */
  prototype.handleManesEvent = async function (runnable, data, thread) {
    // A graph for LangGraph's server has no checkpointer, but `interrupt` needs one.
    if (this.checkpointer === undefined && people()) this.checkpointer = new MemorySaver();
    const isText = typeof data === 'string';
    const input = isText ? { messages: [{ role: 'user', content: data }] } : data;
    const state = await runnable.invoke(input, { configurable: { thread_id: thread } });
    const last = isText && !state?.__interrupt__ ? state?.messages?.at(-1) : undefined;
    return last?.text ?? last?.content ?? state;
  };
}
