// Recognises the requests of providers' clients, and finds the model of the manifest for them.

import { config } from '../index.js';
import { warnOnce } from './activation.js';
import * as bedrock from './bedrock.js';
import { withoutReferences } from './items.js';
import providers from './providers.cjs';

/**
 * A request for the host's models.
 *
 * @typedef {object} Route
 * @property {string} name The model, as the program names it.
 * @property {string} kind The format of the program's request.
 * @property {string} format The format for the host's interface. A body names any other one in `$format`.
 * @property {string} body
 * @property {string} betas
 * @property {boolean} isStreamed
 * @property {string} type The content type of the answer.
 * @property {(piece: string) => string | Uint8Array} encode Turns a piece of the host's answer into one of the body.
 */

/** @type {(patterns: Record<string, string>) => Array<[string, RegExp]>} */
const compiled = (patterns) => Object.entries(patterns).map(([key, end]) => [key, new RegExp(end)]);

const PATHS = compiled(providers.paths);
const COUNTS = compiled(providers.counting_paths);
const DEPLOYMENT = new RegExp(providers.deployment_path);
const STREAMED = new RegExp(providers.streamed_path);
const OF_THE_INTERFACE = ['chat', 'responses', 'messages'];
/** A picture in base64 takes about as many tokens as a text of this length. */
const PICTURE_LENGTH = 6400;
/** The name of the model for the embeddings that no other name selects. */
export const EMBEDDINGS = 'embeddings';

/** @type {Map<string, string> | undefined} */
let table;
/** @type {Map<string, Set<string>>} The names that the program has used for each model. */
const used = new Map();

/** Returns the manifest's names for the program's models. */
const names = () => (table ??= new Map(Object.entries(JSON.parse(config('manes.models', '{}')))));

/** @type {(content: string | Uint8Array) => string} */
const textOf = (content) =>
  typeof content === 'string' ? content : new TextDecoder().decode(content);

/**
 * Returns the route of a POST request, if it asks a model.
 *
 * @param {string} url
 * @param {string | Uint8Array} content
 * @param {string} betas
 * @returns {Route | undefined}
 */
export function routeOf(url, content, betas) {
  const [path] = url.split(/[?#]/);
  const [kind, ending] = PATHS.find(([, each]) => each.test(path)) ?? [];
  if (!kind || !ending) return undefined;
  const text = textOf(content);
  let json, name;
  try {
    json = JSON.parse(text);
    const inPath = path.match(ending)?.[1] ?? path.match(DEPLOYMENT)?.[1];
    name = inPath ? decodeURIComponent(inPath) : json.model;
  } catch {
    return undefined;
  }
  if (typeof name !== 'string' || (kind === 'invoke' && !json?.anthropic_version)) return undefined;
  const isOwn = OF_THE_INTERFACE.includes(kind);
  const isStreamed = isOwn ? json?.stream === true : STREAMED.test(path);
  const type = isStreamed ? 'text/event-stream' : 'application/json';
  const route = { name, kind, format: 'chat', betas: '', isStreamed, type, encode: String };
  if (isOwn) {
    const body = kind === 'responses' ? withoutReferences(json, text) : text;
    return { ...route, format: kind, betas, body };
  }
  if (kind === 'invoke') {
    const { anthropic_version: _, anthropic_beta: own = [], ...rest } = json;
    const body = JSON.stringify({ stream: isStreamed, ...rest });
    const frames = isStreamed && { type: bedrock.TYPE, encode: bedrock.chunks };
    return { ...route, format: 'messages', betas: String(own), body, ...frames };
  }
  // Without this parameter, a stream of Gemini is a list in JSON.
  if (!isStreamed || (kind === 'gemini' && !url.includes('alt=sse'))) {
    const body = JSON.stringify({ $format: kind, ...json });
    const list = isStreamed && { encode: (/** @type {string} */ one) => `[${one}]` };
    return { ...route, body, isStreamed: false, type: 'application/json', ...list };
  }
  const frames = kind === 'converse' && { type: bedrock.TYPE, encode: bedrock.events };
  return { ...route, body: JSON.stringify({ $format: kind, stream: true, ...json }), ...frames };
}

/** @type {(route: Route) => boolean} */
export const isForEmbeddings = ({ kind }) => kind.endsWith('embeddings');

/** @type {(route: Route) => boolean} True if an `http` grant and a credential are another way for the request. */
export const mayBePlain = ({ kind, name }) =>
  !OF_THE_INTERFACE.includes(kind) && !names().has(name);

/** @type {(route: Route) => string | undefined} Embeddings never fall back to a model for conversations. */
export const modelOf = (route) =>
  names().get(route.name) ??
  (isForEmbeddings(route) ? names().get(EMBEDDINGS) : (names().get('*') ?? ''));

/** @type {(route: Route) => string} */
export function adviceOnEmbeddings({ kind, name }) {
  const provider = kind === 'embeddings' ? 'openai' : 'gemini';
  // The index of a store asks for the section itself.
  const [of, uses] =
    name === EMBEDDINGS ? ['its store', 'PROVIDER/MODEL'] : [name, `${provider}/${name}`];
  return (
    `the agent has no model for the embeddings of ${of}; add [model.${EMBEDDINGS}] with ` +
    `uses = ${JSON.stringify(uses)}, and add "${EMBEDDINGS}" to its \`models\``
  );
}

/**
 * Answers a request that only counts tokens with an estimate, so that its prompt stays here.
 *
 * @param {string} url
 * @param {string | Uint8Array} content
 */
export function countOf(url, content) {
  const [field] = COUNTS.find(([, ending]) => ending.test(url.split(/[?#]/)[0])) ?? [];
  if (!field) return undefined;
  const { length } = textOf(content).replace(/[\w+/-]+/g, (word) => word.slice(0, PICTURE_LENGTH));
  return { [field]: Math.floor(length / 4) };
}

/** @type {(route: Route, model: string) => void} Warns once if only the fallback has made one model of several. */
export function noteUse(route, model) {
  const all = used.get(model) ?? new Set();
  const unnamed = () => (all.size > 1 ? [...all].filter((name) => !names().has(name)).sort() : []);
  const wasMixed = unnamed().length > 0;
  used.set(model, all.add(route.name));
  // The table names the target of "*" only if the manifest has left this choice to the host.
  const isChosen = !isForEmbeddings(route) && names().get(model) !== model;
  const pairs = unnamed().map((name) => `${JSON.stringify(name)} = "${model}"`);
  if (wasMixed || isChosen || pairs.length === 0) return;
  warnOnce(
    `the program asks for ${[...all].sort().join(', ')}, but gets [model.${model}] for each; give each a [model.NAME] ` +
      `that \`uses\` it and grant it in \`models\`, or keep it so with model_names = { ${pairs.join(', ')} }`,
  );
}
