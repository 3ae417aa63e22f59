// Talks to the host, and keeps the list of flows. The page loads this module first, so that the list arrives while the
// browser still reads the other modules.
import { days, here } from './address.js';

const TOKEN = 'manes-token';
/** The key under which a tab keeps its chat. */
export const CHAT = 'manes-chat';
/** Number of flows in one answer. */
const PAGE = 100;
/** Number of flows that the page keeps. Older ones can be loaded again. */
const FLOWS_MAX = 1000;
const RETRY_MS = 1000;
const SEARCH_AGAIN_MS = 2000;
/** Time between two questions whether missing partitions have returned. */
const MISSING_AGAIN_MS = 3000;
/** Time that another tab has to answer. */
const TAB_MS = 300;
const NO_ANSWER = 'The host does not answer.';

/** True at the front door, where a person signs in with a token of `manes token create`. */
export const HAS_OWN_TOKEN = document.querySelector('meta[name=sign-in]').content === 'token';

/** The host does not know this browser. */
export class LinkNeeded extends Error {}

export const store = {
  /** The host: its version, ledger and manifest. */
  host: null,
  /** The token of this browser with its scopes. `null` in the local dashboard. */
  token: null,
  /** The loaded flows that match the filter, the newest first. */
  flows: [],
  /** True if the host may have more flows than the loaded ones. */
  hasOlder: false,
  /** The number of records in the ledger, or in those of all partitions. */
  records: 0,
  /** The id after which the stream of changes continues. */
  seen: null,
  /** The numbers of the partitions that do not answer. */
  missing: new Set(),
  /** False while the host does not answer. */
  connected: true,
  /** The number of changes that were seen of each flow. */
  changes: new Map(),
  /** Grows when this page may have missed changes, so that everything on it has to be read again. */
  epoch: 0,
};

// A link has a code after the #, which the host exchanges for a token. Other tabs get the token from this one.
let token = sessionStorage.getItem(TOKEN) ?? (HAS_OWN_TOKEN ? localStorage.getItem(TOKEN) : null);
/** False after a lost connection, until the host has proved that it knows the token. */
let isProven = true;

const tabs = new BroadcastChannel('manes');
tabs.addEventListener('message', async ({ data }) => {
  if (data !== 'token?' || !token) return;
  try {
    if (!isProven) await checkHost();
    tabs.postMessage({ token });
  } catch { /* Another program may listen at this address. */ }
});

function tokenOfOtherTab() {
  return new Promise((resolve) => {
    tabs.addEventListener('message', ({ data }) => { if (data.token) resolve(data.token); });
    tabs.postMessage('token?');
    setTimeout(() => resolve(null), TAB_MS);
  });
}

/** Signs in with a token, or signs out with `null`. A kept token outlives the tab. */
export function useToken(secret, isKept = false) {
  [sessionStorage, localStorage].forEach((storage) => storage.removeItem(TOKEN));
  sessionStorage.removeItem(CHAT);
  if (secret) (isKept ? localStorage : sessionStorage).setItem(TOKEN, secret);
  location.reload();
}

/** True if this browser may see all flows. */
export const readsAll = () => !store.token || store.token.scopes.read || store.token.scopes.operate;

/** True if the pages show one exported flow, without a host. */
export const isExported = () => store.host.exported === true;

/** True if the service has several partitions. */
export const isDivided = () => store.host.partitions > 1;

async function signIn() {
  if (HAS_OWN_TOKEN) {
    if (!token) throw new LinkNeeded('');
    return;
  }
  const code = location.hash.slice(1);
  // A new link in the same tab changes only the part after the #.
  addEventListener('hashchange', () => { if (location.hash) location.reload(); });
  if (code) {
    history.replaceState(null, '', location.pathname + location.search);
    const headers = { 'Content-Type': 'application/json' };
    const answer = await reach('/v1/session', { method: 'POST', headers, body: JSON.stringify({ code }) });
    if (answer.ok) ({ token } = await answer.json());
  }
  token ??= await tokenOfOtherTab();
  if (!token) throw new LinkNeeded(code ? 'The link was used before, or it has expired.' : 'This tab is not signed in.');
  sessionStorage.setItem(TOKEN, token);
}

async function sha256(text) {
  const hash = await crypto.subtle.digest('SHA-256', new TextEncoder().encode(text));
  return Array.from(new Uint8Array(hash), (byte) => byte.toString(16).padStart(2, '0')).join('');
}

/** Another program can listen at the port of a stopped host. So the host has to prove that it knows the token. */
async function checkHost() {
  const nonce = crypto.randomUUID();
  const answer = await reach(`/v1/session?${nonce}`);
  // A page of another program could read the storage after a reload.
  sessionStorage.removeItem(TOKEN);
  const { proofs } = await answer.json().catch(() => { throw new Error(NO_ANSWER); });
  const proof = await sha256(`${await sha256(token)} ${nonce} ${location.host}`);
  if (!proofs?.includes(proof)) throw new LinkNeeded('The host was started again, and does not know this browser any more.');
  isProven = true;
  sessionStorage.setItem(TOKEN, token);
}

/** Like `fetch`, with an error that people understand. */
async function reach(path, options) {
  try {
    return await fetch(path, options);
  } catch (error) {
    if (error.name === 'AbortError') throw error;
    isProven = HAS_OWN_TOKEN;
    throw new Error(NO_ANSWER, { cause: error });
  }
}

/** Shows the new state of the store. */
let changed = () => {};

const missingIn = (answer) => answer.headers.get('Manes-Missing-Partitions')?.split(',').map(Number) ?? [];

function addMissing(numbers) {
  if (numbers.every((number) => store.missing.has(number))) return;
  store.missing = new Set([...store.missing, ...numbers]);
  changed();
}

export async function request(path, options = {}) {
  if (!isProven) await checkHost();
  const headers = { Authorization: `Bearer ${token}`, ...options.headers };
  const answer = await reach(`/v1/${path}`, { ...options, headers });
  addMissing(missingIn(answer));
  if (answer.ok) return answer;
  // A proxy answers with a page of its own.
  const { message } = await answer.json().catch(() => ({ message: `The host answers with the status ${answer.status}.` }));
  throw answer.status === 401 ? new LinkNeeded(message) : Object.assign(new Error(message), { status: answer.status });
}

export const getText = async (path, options) => (await request(path, options)).text();
export const get = async (path, options) => (await request(path, options)).json();

export const send = (path, body) => request(path, { method: 'POST', headers: { 'Content-Type': 'application/json' }, body: JSON.stringify(body) });
export const post = async (path, body) => (await send(path, body)).json();

/** The values of `score` in the address, with the lowest scores that they select. */
export const SCORES = {
  bad: { text: 'bad', matches: (score) => score !== null && score < 0.5 },
  good: { text: 'good', matches: (score) => score >= 0.5 },
  any: { text: 'rated', matches: (score) => score !== null },
  none: { text: 'not rated', matches: (score) => score === null },
};

/** The values of `show` in the address, with their parameters for the host and the flows that they select. */
export const FILTERS = {
  all: { query: {}, matches: () => true },
  running: { query: { status: 'open', waiting: false }, matches: (flow) => flow.status === 'open' && !flow.waiting },
  waiting: { query: { waiting: true }, matches: (flow) => flow.waiting },
  failed: { query: { status: 'failed' }, matches: (flow) => flow.status === 'failed' },
  denied: { query: { denied: true }, matches: (flow) => flow.denied > 0 },
};

/** The filter in the address. */
export function currentFilter() {
  const { query } = here();
  const show = query.get('show');
  const names = ['user', 'thread', 'score', 'version'].filter((name) => query.get(name)).map((name) => [name, query.get(name)]);
  return { show: show in FILTERS ? show : 'all', text: query.get('q')?.trim() ?? '', only: { ...Object.fromEntries(names), ...days() } };
}

export const isUnfiltered = ({ show, text, only }) => show === 'all' && !text && !Object.keys(only).length;

const flowsQuery = ({ show, text, only }, more) => {
  const query = new URLSearchParams({ last: PAGE, ...FILTERS[show].query, ...only, ...more });
  if (text) query.set('text', text);
  return `flows?${query}`;
};

async function loadHost() {
  [store.host, { token: store.token }] = await Promise.all([get('host'), get('client')]);
  store.records = store.host.records;
}

/** The last request for a list. Answers of earlier requests are dropped. */
let lastRequest = 0;
/** The changes that arrived since that request, because its answer may be older. `null` without a request. */
let missed = null;
/** True if a flow has changed that a new search may find. */
let mayFindMore = false;
/** The place at which a list of several partitions continues. */
let older = null;

async function flowsOf(filter, more) {
  lastRequest += 1;
  missed = [];
  const own = lastRequest;
  try {
    const answer = await request(flowsQuery(filter, more));
    const flows = await answer.json();
    if (own !== lastRequest) return null;
    older = answer.headers.get('Manes-Before');
    return flows.reverse();
  } catch (error) {
    if (own === lastRequest) missed = null;
    throw error;
  }
}

function added(flows, filter) {
  store.hasOlder = flows.length === PAGE;
  missed.forEach((flow) => place(flow, filter));
  missed = null;
}

/** Loads the newest flows that match the filter. */
export async function loadFlows(filter) {
  const flows = await flowsOf(filter);
  if (!flows) return;
  store.flows = flows;
  added(flows, filter);
}

export async function loadOlderFlows(filter) {
  const flows = await flowsOf(filter, { before: older ?? store.flows.at(-1)?.record ?? 0 });
  if (!flows) return;
  const known = new Set(store.flows.map(({ flow }) => flow));
  const unknown = flows.filter(({ flow }) => !known.has(flow));
  store.flows.push(...unknown);
  added(flows, filter);
  if (older && store.hasOlder && !unknown.length) await loadOlderFlows(filter);
}

/** Reads everything again, because this page may have missed changes. */
async function reload(filter) {
  store.epoch += 1;
  await loadFlows(filter);
}

/** Adds the partitions that answer again. */
async function lookForMissing(filter) {
  if (!store.missing.size || document.hidden) return;
  const still = missingIn(await request('flows?last=0'));
  if (still.length === store.missing.size) return;
  const before = [...store.missing];
  store.missing = new Set(still);
  await reload(filter()).catch(() => addMissing(before));
  changed();
}

/** The flows in the order of the page: newest first, and each fork below its original flow. */
export function listedFlows() {
  const ids = new Set(store.flows.map(({ flow }) => flow));
  const groups = Map.groupBy(store.flows, ({ forked_from: from }) => (ids.has(from) ? from : null));
  const withForks = (flow) => [flow, ...(groups.get(flow.flow) ?? []).flatMap(withForks)];
  return (groups.get(null) ?? []).flatMap(withForks);
}

/** Puts the new state of a flow into the list, or removes it from there. Only the host knows whether a flow has the text. */
function place(flow, { show, text, only: { user, thread, score, version, since_ns: since = 0, until_ns: until = Infinity } }) {
  const began = Date.parse(flow.time) * 1e6;
  const isSelected = (!(user || thread) || flow.user === (user ?? null)) && (!thread || flow.thread === thread) && began >= since && began < until;
  const hasScore = !score || SCORES[score]?.matches(flow.score);
  const matches = isSelected && hasScore && (!version || flow.version === Number(version)) && FILTERS[show].matches(flow);
  const own = store.flows.findIndex((known) => known.flow === flow.flow);
  const at = store.flows.findIndex((known) => (older ? known.time <= flow.time : known.record <= flow.record));
  if (own >= 0) store.flows.splice(own, 1, ...(matches ? [flow] : []));
  else if (text) mayFindMore ||= matches;
  else if (matches && at >= 0) store.flows.splice(at, 0, flow);
  else if (matches && !store.hasOlder) store.flows.push(flow);
}

/** Adds the flows that have got the text since the last search. */
async function searchAgain(filter) {
  if (!mayFindMore || missed) return;
  mayFindMore = false;
  const flows = await flowsOf(filter);
  if (!flows) return;
  // Older flows stay in the list, unless there would be a gap before them.
  const last = store.flows.findIndex(({ flow }) => flow === flows[PAGE - 1]?.flow);
  store.flows = [...flows, ...(last < 0 ? [] : store.flows.slice(last + 1))];
  added(flows, filter);
  changed();
}

function update(flow, filter) {
  if (store.changes.size > FLOWS_MAX) store.changes.clear();
  store.changes.set(flow.flow, (store.changes.get(flow.flow) ?? 0) + 1);
  missed?.push(flow);
  place(flow, filter);
  // Older flows that the user has loaded stay as long as the list is not too long.
  if (store.flows.length > FLOWS_MAX) {
    store.flows.length = FLOWS_MAX;
    store.hasOlder = true;
    // The list now ends before that place, so it has to be read from its beginning.
    older &&= older.replace(/\d/g, '');
  }
}

/**
 * Follows the changes of all flows while the page is visible. After a lost connection, the host sends everything after
 * the last record that this page has seen. `filter` returns the current filter, and `show` shows the new state.
 */
export async function follow(filter, show) {
  changed = show;
  setInterval(() => searchAgain(filter()).catch(() => {}), SEARCH_AGAIN_MS);
  setInterval(() => lookForMissing(filter).catch(() => {}), MISSING_AGAIN_MS);
  for (;;) {
    await visible();
    const stop = new AbortController();
    const hidden = () => { if (document.hidden) stop.abort(); };
    document.addEventListener('visibilitychange', hidden);
    try {
      const answer = await request('flows/stream', { signal: stop.signal, headers: store.seen && { 'Last-Event-ID': store.seen } });
      if (!store.connected || !store.seen) await reload(filter());
      store.connected = true;
      changed();
      for await (const event of serverEvents(answer.body)) {
        if (event.type === 'reset') {
          await reload(filter());
        } else if (event.type === 'missing') {
          addMissing(JSON.parse(event.data).partitions);
        } else if (event.data) {
          update(JSON.parse(event.data), filter());
        }
        if (event.id) {
          store.seen = event.id;
          const records = event.id.split(',').reduce((sum, last) => sum + (last ? Number(last) + 1 : 0), 0);
          store.records = isDivided() ? records : Math.max(store.records, records);
          changed();
        }
      }
    } catch (error) {
      if (error instanceof LinkNeeded) throw error;
    }
    stop.abort();
    document.removeEventListener('visibilitychange', hidden);
    // Without the stream, the page does not notice when the host stops.
    isProven = HAS_OWN_TOKEN;
    if (!document.hidden) {
      store.connected = false;
      changed();
      await new Promise((resolve) => { setTimeout(resolve, RETRY_MS); });
    }
  }
}

function visible() {
  if (!document.hidden) return undefined;
  return new Promise((resolve) => { document.addEventListener('visibilitychange', resolve, { once: true }); });
}

/** Reads server-sent events. `EventSource` cannot send the token. */
export async function* serverEvents(body) {
  const reader = body.pipeThrough(new TextDecoderStream()).getReader();
  let rest = '';
  for (;;) {
    const { value, done } = await reader.read();
    if (done) return;
    const events = (rest + value).split('\n\n');
    rest = events.pop();
    for (const event of events) {
      const field = (name) => event.split('\n').find((line) => line.startsWith(`${name}: `))?.slice(name.length + 2);
      yield { id: field('id'), type: field('event'), data: field('data') };
    }
  }
}

async function start() {
  await signIn();
  const filter = currentFilter();
  let next;
  if (isUnfiltered(filter)) {
    await Promise.all([loadHost(), loadFlows(filter)]);
    // The list has all changes that came before its newest flow.
    next = (readsAll() ? store.flows[0]?.record : store.records) ?? 0;
  } else {
    await loadHost();
    next = store.records;
    await loadFlows(filter);
  }
  // Only the stream itself knows the records of all partitions.
  if (!isDivided()) store.seen = String(Math.max(next - 1, 0));
}

/** Ends when the list of flows has arrived. */
export const started = start();
// The page shows this error when it is ready.
started.catch(() => {});

/** Lets the browser save a text as a file. @param {string} name @param {string} text @param {string} type */
export function download(name, text, type) {
  const href = URL.createObjectURL(new Blob([text], { type }));
  Object.assign(document.createElement('a'), { href, download: name }).click();
  setTimeout(() => URL.revokeObjectURL(href), 60_000);
}
