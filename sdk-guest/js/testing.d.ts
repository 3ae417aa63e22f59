/**
 * Tests for agents in Node, without a host and without WebAssembly.
 *
 * ```js
 * import assert from 'node:assert/strict';
 * import { test } from 'node:test';
 * import { run } from 'manes/testing';
 * import agent from './main.js';
 *
 * test('greets by name', async () => {
 *   const [greeting] = await run(agent, 'hello.greet', { name: 'Ada' });
 *   assert.deepEqual(greeting.data, { text: 'Hello, Ada' });
 * });
 * ```
 *
 * @module
 */

import type { Agent, Event } from './index.js';

export interface RunOptions extends Partial<Omit<Event, 'topic' | 'data'>> {
  /** The settings that `config` returns. */
  config?: Record<string, string>;
  /** The number of the attempt, 1 by default. */
  attempt?: number;
}

/** An event that a handler emitted. Its data is the value, if it is JSON. */
export interface EmittedEvent {
  topic: string;
  data: any;
  contentType: string;
  delayMs: number;
  extensions: Record<string, string>;
}

/**
 * Handles one event, and returns the events that the handler emits. It throws the exception of the
 * handler.
 */
export function run(
  agent: Agent,
  topic: string,
  data: unknown,
  options?: RunOptions,
): Promise<EmittedEvent[]>;

/** The log lines since the last `reset`. */
export const logs: Array<{ level: string; message: string; fields: Record<string, string> }>;

/** Removes all mocks, log lines, schedules and entries of the memory. */
export function reset(): void;

type Values = Record<string, unknown>;

/**
 * Replaces functions that the host would provide. The memory needs no mock: a test finds the keys
 * `agent/…` of the agent `hello` below `agents/hello/`. Schedules need no mock either: in a test,
 * `schedules.all()` returns those of all agents. If an agent starts tasks, the agents that answer
 * have to be on the same `Bus`.
 *
 * ```js
 * mock('manes/models', { ask: (model, prompt) => 'A day in Oslo' });
 * mock('manes/http', { send: ({ url }) => ({ status: 200, json: { url } }) });
 * mock('manes/wit/local/words/api', { count: () => 2 });
 * ```
 *
 * @param module The name with which the agent imports the module.
 */
export function mock(
  module: 'manes/models',
  functions: {
    ask?(model: string, prompt: string): string;
    complete?(request: any): { text?: string; calls?: Array<{ name: string; arguments?: Values }> };
  },
): void;
export function mock(
  module: 'manes/relay',
  functions: {
    send?(format: string, body: any): object;
    stream?(format: string, body: any): Iterable<object>;
  },
): void;
export function mock(
  module: 'manes/tools',
  functions: {
    available?(): Array<{ name: string; description?: string; parameters?: Values }>;
    call?(name: string, given: any): string | { text?: string; data?: unknown };
  },
): void;
export function mock(
  module: 'manes/http',
  functions: {
    send?(request: {
      method: string;
      url: string;
      headers: Record<string, string>;
      body: string;
    }): {
      status?: number;
      headers?: Record<string, string>;
      body?: string | Uint8Array;
      json?: unknown;
    };
  },
): void;
export function mock(
  module: `manes/wit/${string}`,
  functions: Record<string, (...given: any[]) => unknown>,
): void;

/**
 * Several agents, and the events between them.
 *
 * ```js
 * const flow = await new Bus().add(greeter).add(counter).run('hello.greet', { name: 'Ada' });
 * assert.deepEqual(flow.failures, []);
 * assert.deepEqual(flow.events.map((event) => event.topic), ['hello.greeted', 'letters.counted']);
 * ```
 *
 * A task runs to its end when an agent starts it. If a handler in the task is async, the agent that
 * has started the task then gets its event again, and finds the task.
 */
export class Bus {
  /**
   * Adds an agent. It gets the topics of its handlers, and can emit on the topics in `publishes`.
   *
   * @param options The settings of the agent, as in `run`: `{ config: { greeting: 'Ahoy' } }`.
   */
  add(agent: Agent, options?: Pick<RunOptions, 'config'>): this;

  /**
   * Sends one event, and delivers all events that follow from it. A handler that throws `Retry`
   * gets up to 3 attempts, without delay.
   */
  run(
    topic: string,
    data: unknown,
    options?: Pick<RunOptions, 'contentType' | 'extensions' | 'user' | 'thread'>,
  ): Promise<Flow>;
}

export interface Flow {
  /**
   * All events that followed, also in tasks, in their order. Their data is the value, if it is
   * JSON.
   */
  events: Array<Omit<Event, 'data'> & { data: any }>;
  /**
   * The events that an agent did not handle. A failure in a task is not in this list, because the
   * agent that has started the task gets it as the outcome.
   */
  failures: Array<{
    agent: string;
    event: Omit<Event, 'data'> & { data: any };
    reason: string;
    attempts: number;
  }>;
}
