// Lends graphs what LangGraph's server would, lets them handle events, and lets `interrupt` ask people.

import { warnOnce } from '../activation.js';
import { graphRequest, isObject } from '../graph-request.js';
import { conversation, newMessages, textOf } from '../input.js';
import { graphSettings, runContext, threadPrefix } from '../lending.js';
import { settings } from '../settings.js';
import { caughtUp, isDue } from './catching-up.js';
import { warnOfUses } from './context.js';
import { lendSaver } from './graph-saver.js';
import { lendStore } from './graph-store.js';
import { storeIndex } from './graph-store-index.js';
import { serve } from './graph-turn.js';
import { ask, people, TO_ASK } from './people.js';

/** @type {(graph: any, given: unknown, config: object) => Promise<void>} A graph without messages and reducers usually expects an empty state. */
async function warnOfInherited({ channels, checkpointer, streamChannelsList }, given, config) {
  /** @type {string[]} */
  const fields = streamChannelsList;
  if (!isObject(given) || 'messages' in channels) return;
  if (fields.some((name) => channels[name]?.lc_graph_name !== 'LastValue')) return;
  const last = (await checkpointer.get(config))?.channel_values ?? {};
  const inherited = fields.filter((name) => name in last && !(name in Object(given)));
  if (inherited.length > 0)
    warnOnce(
      `the graph starts with the last turn's ${inherited.join(', ')}; if it expects an empty state, ` +
        'remove "thread/*" from `memory`, and otherwise compile it with a checkpointer',
    );
}

/** @param {string} stop A client that gets the state can answer by itself. */
function warnUnasked(stop) {
  if (!graphRequest().state) warnOnce(`${stop}, and nobody is asked; ${TO_ASK}`);
}

/** `interrupt` calls this before it stops a graph. */
export function noteInterrupt() {
  if (!people()) warnUnasked('`interrupt` stops the graph');
}

/** @type {(question: any, answer: unknown) => unknown} LangChain's middleware wants a decision for each action. */
function fitted(question, answer) {
  const actions = question?.actionRequests ?? question?.action_requests;
  if (typeof answer !== 'boolean' || !Array.isArray(actions)) return answer;
  return { decisions: actions.map(() => ({ type: answer ? 'approve' : 'reject' })) };
}

/** @param {any} graph Returns the `context` for its nodes, with the defaults of its schema. */
function contextFor(graph) {
  const schema = graph.builder?._configRuntimeSchema;
  if (!schema?.safeParse) return runContext();
  const own = Object.entries(runContext()).filter(([name]) => name in (schema.shape ?? {}));
  const context = { ...settings().config, ...Object.fromEntries(own) };
  const { data, error } = schema.safeParse(context);
  if (!error) return data;
  const fields = error.issues.map(
    (/** @type {any} */ { path, message }) => `${path.join('.')}: ${message}`,
  );
  warnOnce(
    `the graph gets no context; set its fields with \`config = { … }\` in the agent's section (${fields.join('; ')})`,
  );
  return undefined;
}

/** @type {(graph: any) => boolean} Whether it was compiled to stop before or after some of its nodes. */
const stops = ({ interruptBefore, interruptAfter }) =>
  interruptBefore?.length > 0 || interruptAfter?.length > 0;

/** @type {(next: string[], state: any) => boolean} Asks whether a graph that has stopped may go on. */
function mayContinue(next, state) {
  const group = people();
  if (!group) warnUnasked(`the graph stops before ${next.join(', ')}`);
  const last = state?.messages?.at(-1);
  const about = last ? { message: last.content, tool_calls: last.tool_calls } : { state };
  return group !== undefined && ask(group, { next, ...about }) === true;
}

/**
 * @param {{ prototype: any }} Pregel The class of all compiled graphs.
 * @param {new (options: { resume: unknown }) => unknown} Command
 * @param {{ MemorySaver: any, MemoryStore?: any, InMemoryStore?: any }} checkpoints The module `@langchain/langgraph-checkpoint`.
 */
export function adaptGraphs(
  { prototype },
  Command,
  { MemorySaver, MemoryStore, InMemoryStore = MemoryStore },
) {
  // `invoke`, `stream` and `streamEvents` all use the first method, and each new graph calls the second.
  const { _streamIterator: iterate, validate } = prototype;

  prototype.validate = function () {
    const { checkpointer, store } = this;
    if (checkpointer?.constructor === MemorySaver && !Object.hasOwn(checkpointer, 'put'))
      lendSaver(checkpointer);
    if (store && store.constructor === InMemoryStore && !Object.hasOwn(store, 'batch'))
      lendStore(store);
    return validate.call(this);
  };

  /** @type {(graph: any, group: string, input: unknown, options: any) => AsyncGenerator<unknown>} */
  async function* answering(graph, group, input, options) {
    const modes = [options.streamMode ?? graph.streamMode].flat();
    const namesMode =
      Array.isArray(options.streamMode) || (options.encoding && !('version' in options));
    const streamMode = [...new Set([...modes, 'updates'])];
    /** @type {Map<string | undefined, unknown>} */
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
    const answers = new Map(
      [...questions].map(([id, question]) => [id, fitted(question, ask(group, question))]),
    );
    // Before version 0.4, an interrupt has no id.
    const resume = answers.has(undefined) ? answers.get(undefined) : Object.fromEntries(answers);
    const { checkpoint_id: _, ...configurable } = options.configurable ?? {};
    yield* answering(graph, group, new Command({ resume }), {
      ...options,
      configurable,
      runId: undefined,
    });
  }

  /** @type {(graph: any, input: unknown, options: any) => AsyncGenerator<unknown>} */
  function running(graph, input, options) {
    const group = people();
    return group ? answering(graph, group, input, options) : iterate.call(graph, input, options);
  }

  /** @type {typeof running} */
  async function* catchingUp(graph, input, options) {
    yield* running(graph, await caughtUp(graph, input, options), options);
  }

  /** @type {(this: any, input: unknown, options: any) => AsyncGenerator<unknown>} */
  prototype._streamIterator = function (input, options = {}) {
    const isNested = options.configurable?.__pregel_read !== undefined;
    if (!this.checkpointer || isNested) return iterate.call(this, input, options);
    const isBehind =
      isDue(this) && (this.checkpointer.constructor !== MemorySaver || threadPrefix());
    return (isBehind ? catchingUp : running)(this, input, options);
  };

  /**
   * @param {any} runnable The graph, or an agent that wraps it.
   * @param {unknown} data
   * @param {import('../../index.js').Event} event
   * @param {boolean} [isShaped] Whether the manifest's `input` has made the data of a text.
   */
  prototype.handleManesEvent = async function (runnable, data, event, isShaped) {
    // A graph for LangGraph's server has no checkpointer, but `interrupt` needs one even without a thread.
    const isLent = this.checkpointer === undefined && (threadPrefix() || people() || stops(this));
    if (isLent) this.checkpointer = lendSaver(new MemorySaver(), 'graph');
    if (InMemoryStore) this.store ??= lendStore(new InMemoryStore({ index: storeIndex() }));
    const config = {
      configurable: graphSettings(this.config?.configurable),
      context: contextFor(this),
    };
    const supplied = { ...this.config?.configurable, ...config.configurable };
    warnOfUses('configurable', /^\??\.(\w+)\.\w/, (name) => name in supplied);
    if (isLent) await warnOfInherited(this, data, config);

    const isChat = typeof data === 'string' && 'messages' in this.channels;
    let input = data;
    if (isChat) {
      // The history of a chat client only begins a thread.
      const knowsHistory =
        event.extensions.maneshistory && (await this.checkpointer?.getTuple?.(config));
      input = { messages: knowsHistory ? newMessages(data) : conversation(event, data) };
    }
    // With a lasting checkpointer of its own, the program continues the graph itself, in a later event.
    const isInMemory = this.checkpointer?.constructor === MemorySaver;
    if ('manesgraph' in event.extensions) {
      const turn = { graph: this, runnable, input, config, text: textOf(event), Command };
      return serve(stops(this) && isInMemory ? { ...turn, mayContinue } : turn);
    }
    let state = await runnable.invoke(input, config);
    while (stops(this) && isInMemory && !(state?.__interrupt__?.length > 0)) {
      const { next } = await this.getState(config);
      if (next.length === 0) break;
      if (!mayContinue(next, state)) return state;
      state = await runnable.invoke(null, config);
    }
    const last = state?.__interrupt__?.length > 0 ? undefined : state?.messages?.at(-1);
    const isAnswer = isChat || (isShaped && last?._getType?.() === 'ai' && last.text);
    return isAnswer ? (last?.text ?? last?.content ?? state) : state;
  };
}
