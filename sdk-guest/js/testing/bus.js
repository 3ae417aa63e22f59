// Several agents, and the events between them.

import { matches } from '../dispatch.js';
import { failure } from '../errors.js';
import { emit } from '../index.js';
import { delivered, readable } from './events.js';
import { finish, handle, settings } from './state.js';
import { Tasks } from './tasks.js';

const ATTEMPTS_MAX = 3;
const DELIVERIES_MAX = 1000;

export class Bus {
  #agents = [];
  #events = 0;

  /**
   * Adds an agent. It gets the topics of its handlers, and can emit on the topics in `publishes`.
   */
  add(agent, { config, ...others } = {}) {
    const [other] = Object.keys(others);
    if (other) throw new TypeError(`add has no option ${other}; settings are in { config: { … } }`);
    this.#agents.push({ agent, config: settings(config) });
    return this;
  }

  /** Sends one event, and delivers all events that follow from it. */
  async run(topic, data, options) {
    const flow = { events: [], failures: [] };
    const { user, thread } = options ?? {};
    await finish(this.#deliver(this.#event(emit(topic, data, options), { user, thread }), flow));
    return flow;
  }

  /**
   * Delivers an event and all events that follow from it. Returns the events that no agent
   * subscribes to. Like `handle`, it yields promises.
   */
  *#deliver(first, flow) {
    const unrouted = [];
    const queue = [];
    const publish = (event) => {
      const deliveries = this.#deliveries(event);
      if (deliveries.length === 0) unrouted.push(event);
      queue.push(...deliveries);
    };
    publish(first);
    for (let count = 0; queue.length > 0; count += 1) {
      const delivery = queue.shift();
      if (count === DELIVERIES_MAX) {
        throw new Error(
          `the flow does not end: stopped after ${count} deliveries, at ${delivery.event.topic}`,
        );
      }
      const { agent, event } = delivery;
      const run = (draft) => finish(this.#runTask(this.#publish(draft, delivery, flow), flow));
      const tasks = new Tasks((drafts) => denial(agent, drafts), run);
      const result = yield* attemptAll(delivery, tasks);
      if (result.reason) {
        flow.failures.push({ agent: agent.name, event: readable(event), ...result });
        continue;
      }
      for (const draft of result.drafts) publish(this.#publish(draft, delivery, flow));
    }
    return unrouted;
  }

  /** Runs a task to its end. Its events go to the flow, and its failures to the outcome. */
  *#runTask(first, { events }) {
    const failures = [];
    const results = yield* this.#deliver(first, { events, failures });
    const [failed] = failures;
    if (failed) return { status: 'failed', reason: `${failed.agent}: ${failed.reason}` };
    if (results.includes(first))
      return { status: 'failed', reason: `no agent subscribes to ${first.topic}` };
    const order = (a, b) => (a.source < b.source ? -1 : Number(a.source > b.source));
    return { status: 'done', events: results.sort(order) };
  }

  /** Adds the event for a draft of an agent to the flow. */
  #publish(draft, { agent, event }, flow) {
    const { id: cause, user, thread } = event;
    const next = this.#event(draft, { source: `agent/${agent.name}`, cause, user, thread });
    flow.events.push(readable(next));
    return next;
  }

  #event(draft, attributes) {
    this.#events += 1;
    return delivered(draft, { ...attributes, id: `event-${this.#events}` });
  }

  #deliveries(event) {
    const receives = ({ agent }) => agent.handlers.some(({ topic }) => matches(topic, event.topic));
    return this.#agents.filter(receives).map((receiver) => ({ ...receiver, event }));
  }
}

/**
 * Calls a handler until it succeeds or must not be repeated. Returns its drafts, or the reason of
 * the failure.
 */
function* attemptAll({ agent, config, event }, tasks) {
  for (let attempt = 1; ; attempt += 1) {
    try {
      const drafts = yield* handle(agent, event, { config, attempt, tasks });
      const reason = denial(agent, drafts);
      return reason ? { reason, attempts: attempt } : { drafts };
    } catch (error) {
      const { tag, val } = failure(error);
      if (tag === 'reject') return { reason: val, attempts: attempt };
      if (attempt === ATTEMPTS_MAX) return { reason: val.reason, attempts: attempt };
    }
  }
}

/** Returns the reason if the agent must not emit one of these drafts. */
function denial(agent, drafts) {
  const isDenied = ({ topic }) => !agent.publishes.some((pattern) => matches(pattern, topic));
  const denied = drafts.find(isDenied);
  return denied && `${agent.name} must not emit on ${denied.topic}; add the topic to \`publishes\``;
}
