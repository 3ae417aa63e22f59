// Prepares a flow for the page: the calls in their order, and the rows of the graph.
import { get, request } from './api.js';
import { isLog } from './calls.js';
import { exactJson } from './value.js';
import { headline } from './words.js';

export async function loadFlow(id, hasLocal = true) {
  const answer = await request(`flows/${id}`);
  const view = exactJson(await answer.text());
  view.partition = answer.headers.get('Manes-Partition');
  view.waits = view.status === 'open' ? await get(`flows/${id}/waits`) : [];
  return arrange(view, hasLocal);
}

/** True for calls such as clocks and random bytes. Lines of the log and denied calls always matter. */
const isNoise = (call) => call.effect === 'local' && /^(base|wasi)$/.test(call.provider) && !call.denied && !isLog(call);

/**
 * Adds what the page needs: `calls` has the calls of all agents in the order of the ledger, `steps` the shown ones, and `rows` has the events
 * and attempts below their causes, with a lane for each branch.
 */
export function arrange(view, hasLocal = true) {
  // Only recorded values need all digits of large numbers.
  for (const timed of [...view.events, ...view.activations, ...view.activations.flatMap(({ calls }) => calls)]) {
    for (const name of ['at_ns', 'elapsed_ns', 'fuel']) if (name in timed) timed[name] = Number(timed[name]);
  }
  const [root] = view.events;
  view.title = root?.erased ? 'erased' : headline(root?.data);
  view.calls = view.activations
    .flatMap((activation) => activation.calls.map((call) => ({ ...call, activation, owner: owner(activation, call) })))
    .sort((one, other) => one.record - other.record);
  const telling = view.calls.filter((call) => !isNoise(call));
  view.localCalls = telling.length ? view.calls.length - telling.length : 0;
  view.steps = hasLocal || !telling.length ? view.calls : telling;
  view.steps.forEach((step, place) => { step.place = place; });
  view.rows = rows(view);
  return timed(view);
}

/** Who made a call: the agent, or the capability that served it. */
function owner(activation, call) {
  if (call.parent === null) return activation.agent;
  const served = activation.calls.find((other) => other.call === call.parent && other.parent === null);
  return served?.provider ?? 'a capability';
}

/** Sets the duration of the flow, which grows while the flow is running. */
export function timed(view) {
  const ends = [
    ...view.activations.map((activation) => activation.at_ns + activation.elapsed_ns),
    ...view.events.map((event) => event.at_ns),
    view.steps.at(-1)?.at_ns ?? 0,
  ];
  if (view.status === 'open') ends.push((Date.now() - Date.parse(view.time)) * 1e6);
  view.total = ends.reduce((latest, end) => Math.max(latest, end), 1);
  for (const activation of view.activations) {
    // After a restart of the host, the recorded duration has only the last part of the attempt.
    const end = Math.max(activation.at_ns + activation.elapsed_ns, activation.calls.at(-1)?.at_ns ?? 0);
    activation.end_ns = activation.status === 'open' ? view.total : end;
  }
  return view;
}

function rows(view) {
  const attempts = Map.groupBy(view.activations, (activation) => activation.event);
  const emitted = Map.groupBy(view.events, (event) => event.emitted_by);
  const found = [];
  const add = (event, parent, lane) => {
    const handlers = attempts.get(event.id) ?? [];
    if (!parent || !handlers.length) found.push({ event, parent, lane, record: event.record });
    const above = parent ?? found.at(-1);
    handlers.forEach((activation, branch) => {
      const row = { event, activation, parent: above, lane: lane + branch, record: activation.record };
      found.push(row);
      // Only the last attempt of an activation emits events.
      const isLast = !handlers.slice(branch + 1).some((later) => later.activation === activation.activation);
      const children = isLast ? emitted.get(activation.activation) ?? [] : [];
      children.forEach((child, place) => add(child, row, row.lane + place));
    });
  };
  if (view.events.length) add(view.events[0], null, 0);
  found.forEach((row, place) => { row.place = place; });
  return found;
}
