// A checkpointer of LangGraph. It is a MemorySaver during an activation, and what the next activation
// needs goes to the memory at the end.

import { atEnd } from '#ending';
import { checkedPrefix, load, store } from './stored.js';

/** @typedef {{ configurable?: { thread_id?: string, checkpoint_ns?: string, checkpoint_id?: string } }} Config */
/** @typedef {Record<string, [checkpoint: Uint8Array, metadata: Uint8Array, parent?: string]>} Checkpoints */

/** @type {Map<string, { saver: object, isChanged: boolean, save: () => void }>} Who has the newest state of each key. */
const holders = new Map();

/** @type {(value: unknown) => any} LangGraph's serializer writes bytes, and also reads them as text. */
const asText = (value) => (value instanceof Uint8Array ? new TextDecoder().decode(value) : value);

/**
 * MemorySaver takes the highest id for the newest. But ids begin with the time, and this host's clock
 * may be behind that of an earlier turn. So the order of writing counts.
 * @type {(checkpoints?: Checkpoints) => string}
 */
const newest = (checkpoints = {}) => Object.keys(checkpoints).at(-1) ?? '';

/** @param {new () => any} MemorySaver The class of the program's version of LangGraph. */
export const threadSaverOf = (MemorySaver) =>
  class ThreadSaver extends MemorySaver {
    #prefix;
    /** @type {Set<string>} The ids of the checkpoints from earlier activations. */
    #restored = new Set();

    constructor(prefix = 'thread/langgraph/') {
      super();
      this.#prefix = checkedPrefix(prefix);
    }

    /** @param {Config} config */
    async getTuple(config) {
      this.#open(config);
      const { thread_id = '', checkpoint_ns = '', checkpoint_id } = config.configurable ?? {};
      const checkpoints = this.storage[thread_id]?.[checkpoint_ns] ?? {};
      const last = newest(checkpoints);
      if (checkpoint_id || Object.keys(checkpoints).every((id) => id <= last))
        return super.getTuple(config);
      return super.getTuple({ configurable: { thread_id, checkpoint_ns, checkpoint_id: last } });
    }

    /** @type {(config: Config, options?: object) => AsyncGenerator<unknown>} */
    list(config, options) {
      this.#open(config);
      return super.list(config, options);
    }

    /** @type {(config: Config, ...rest: unknown[]) => Promise<unknown>} */
    put(config, ...rest) {
      return this.#change(config, () => super.put(config, ...rest));
    }

    /** @type {(config: Config, ...rest: unknown[]) => Promise<unknown>} */
    putWrites(config, ...rest) {
      return this.#change(config, () => super.putWrites(config, ...rest));
    }

    /** @param {string} thread */
    deleteThread(thread) {
      return this.#change({ configurable: { thread_id: thread } }, () =>
        super.deleteThread(thread),
      );
    }

    /** @type {(config: Config, change: () => Promise<unknown>) => Promise<unknown>} */
    async #change(config, change) {
      const holder = this.#open(config);
      const result = await change();
      if (holder) {
        holder.isChanged = true;
        atEnd(holder.save);
      }
      return result;
    }

    /** @param {Config} config Loads its thread, unless this saver has it. MemorySaver reports a missing id. */
    #open(config) {
      const thread = config.configurable?.thread_id;
      if (!thread) return undefined;
      const key = `${this.#prefix}${encodeURIComponent(thread).replaceAll('*', '%2A')}/`;
      const last = holders.get(key);
      if (last?.saver === this) return last;
      last?.save();
      this.#restore(thread, load(key) ?? []);
      const save = () => {
        if (holder.isChanged)
          store(key, this.storage[thread] && [...this.#needed(thread)].reverse());
        holder.isChanged = false;
      };
      const holder = { saver: this, isChanged: false, save };
      holders.set(key, holder);
      return holder;
    }

    /** @type {(thread: string, kept: any[]) => void} */
    #restore(thread, kept) {
      delete this.storage[thread];
      for (const { namespace, id, checkpoint, metadata, parent, writes } of kept) {
        const namespaces = (this.storage[thread] ??= Object.create(null));
        (namespaces[namespace] ??= Object.create(null))[id] = [checkpoint, metadata, parent];
        this.#restored.add(id);
        if (writes.length === 0) continue;
        // Early versions of LangGraph keep the writes in a list.
        const table = Object.fromEntries(writes);
        this.writes[JSON.stringify([thread, namespace, id])] =
          '0' in table ? Object.values(table) : table;
      }
    }

    /** @param {string} thread Yields the checkpoints from which it can continue, the newest first. */
    *#needed(thread) {
      /** @type {Record<string, Checkpoints>} */
      const namespaces = this.storage[thread];
      const root = newest(namespaces['']);
      for (const [namespace, checkpoints] of Object.entries(namespaces)) {
        let id = newest(checkpoints);
        // `NODE:TASK` is one run of a subgraph, which is over once the graph has taken its next step.
        const isOver = !this.#restored.has(root) && (this.#restored.has(id) || id < root);
        if (namespace.includes(':') && isOver) continue;
        // A delta channel is rebuilt from the steps since its last snapshot.
        /** @type {Record<string, [updates: number, steps: number]>} */
        const counters = JSON.parse(asText(checkpoints[id][1])).counters_since_delta_snapshot ?? {};
        for (let open = Object.keys(counters); checkpoints[id];) {
          const [checkpoint, metadata, parent] = checkpoints[id].map(asText);
          const writes = Object.entries(this.writes[JSON.stringify([thread, namespace, id])] ?? {});
          yield {
            namespace,
            id,
            checkpoint,
            metadata,
            parent,
            writes: writes.map(([key, write]) => [key, write.map(asText)]),
          };
          open = open.filter(
            (channel) => JSON.parse(checkpoint).channel_values[channel] === undefined,
          );
          if (open.length === 0) break;
          id = parent;
        }
      }
    }
  };
