// Says where a framework may keep its state in the memory of the host, and warns if it will be forgotten.

import { activation, warnOnce } from './activation.js';
import { clientSettings } from './graph-request.js';
import { settings } from './settings.js';
import { program } from './source.js';

/** Returns the prefix for the conversation, if it can outlast the event. */
export function threadPrefix() {
  const { event } = activation;
  if (!event?.thread || program.usesMemory) return undefined;
  const { thread } = settings();
  // A chat client sends the earlier turns itself.
  if (!thread && !event.extensions.maneshistory) {
    warnOnce(
      `the program forgets the conversation after this event; to keep it, add \`memory = ["thread/*"]\` to the agent's section`,
    );
  }
  return thread;
}

/** @param {'variables' | 'files'} kind Returns its prefix, if `keep` lists it and the event has a thread. */
export function keptPrefix(kind) {
  const isKept = settings().keep?.includes(kind) && activation.event?.thread;
  return isKept ? `${settings().thread}${kind}/` : undefined;
}

/** Returns the prefix for what the program knows across threads, if it can outlast the event. */
export function storePrefix() {
  const { event } = activation;
  if (!event || program.usesMemory) return undefined;
  const prefix = event.user ? settings().user_store : settings().store;
  if (prefix) return prefix;
  const advice = event.user
    ? `add \`memory = ["user/*"]\` to the agent's section`
    : `name a user with --user, or add \`memory = ["agent/*"]\` to the agent's section`;
  warnOnce(`the program forgets its store after this event; to keep it, ${advice}`);
  return undefined;
}

/** Returns the agent's `config` with the client's settings, and the thread and the user of the event. */
export function runContext() {
  const { flow, thread = flow, user } = activation.event ?? {};
  const chosen = { ...settings().config, ...clientSettings() };
  return { ...chosen, thread_id: thread, ...(user && { user_id: user, userId: user }) };
}

/** @param {Record<string, unknown>} [own] What the graph has set itself. Returns `configurable` with the ids of LangGraph's server. */
export function graphSettings(own = {}) {
  // The host's own API for LangGraph clients also names an assistant by its topic.
  const { topic } = activation.event ?? {};
  const ids = ['assistant_id', 'graph_id'].filter((id) => !(id in own) && !hasFallback(id));
  return { ...Object.fromEntries(ids.map((id) => [id, topic])), ...runContext() };
}

/** @param {string} id True if the program has its own value for a missing id, under which it may have stored items. */
function hasFallback(id) {
  if (!program.code.includes(id)) return false;
  const copies = program.code.matchAll(new RegExp(`(\\w+) = [\\w.?["]*${id}|${id}: (\\w+)`, 'g'));
  const names = [id, ...[...copies].map(([, assigned, renamed]) => assigned ?? renamed)];
  return new RegExp(`(?<![!\\w])(${names.join('|')})["\\]]* (\\?|\\|\\||= ["A-Z])`).test(program.code);
}
