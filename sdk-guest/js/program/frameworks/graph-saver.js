// Backs a `MemorySaver` of LangGraph with the memory of the event's thread.

import { get, put } from '../../memory.js';
import { activation, warnOnce } from '../activation.js';
import { threadPrefix } from '../lending.js';
import { program } from '../source.js';
import { threadSaverOf } from './saver.js';

const METHODS = ['getTuple', 'list', 'put', 'putWrites', 'deleteThread'];

/** The savers of a program differ by the order in which their graphs are compiled. */
let count = 0;

/** @type {(prefix: string, id?: string) => void} A program that makes up a new id in each event finds nothing. */
function checkThreadId(prefix, id) {
  if (!id || id === activation.event?.thread) return;
  const last = get(`${prefix}id`)?.value;
  if (last === id) return;
  put(`${prefix}id`, id);
  if (last === undefined) return;
  warnOnce(
    'the graph has another `thread_id` than in the last event, so it forgets that conversation; ' +
      'use a fixed one, or let `function` name the graph',
  );
}

/** @type {(saver: any, name?: string) => any} */
export function lendSaver(saver, name = `saver-${(count += 1)}`) {
  const ThreadSaver = threadSaverOf(saver.constructor);
  /** @type {any} */
  let lent;
  for (const method of METHODS) {
    const own = saver[method]?.bind(saver);
    saver[method] = (/** @type {any[]} */ ...given) => {
      if (program.usesMemory && activation.event?.thread && name !== 'graph') {
        warnOnce(
          'MemorySaver forgets the conversation after this event; to keep it, use ThreadSaver of manes/langgraph',
        );
      }
      const prefix = threadPrefix();
      if (!prefix) return own(...given);
      if (!lent) checkThreadId(`${prefix}${name}/`, given[0]?.configurable?.thread_id);
      lent ??= new ThreadSaver(`${prefix}${name}/`);
      lent.serde.manesKeepsText = true;
      return lent[method](...given);
    };
  }
  return saver;
}
