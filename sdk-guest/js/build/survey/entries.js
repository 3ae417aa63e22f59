// Lists what `function` could name. A lower rank is better.

import {
  argsOfScript,
  inputOfFunction,
  inputOfGraph,
  inputOfRoute,
  takesRequest,
} from './inputs.js';
import { APP, BUILDER, GRAPH, kindOf, MASTRA, productOf } from './kinds.js';
import { loadedBy } from './modules.js';
import { constantOf, declaredBy, exportsOf, fieldOf, originOf, usedBy, valueOf } from './names.js';
import { isScriptOfPackage, scriptOf } from './scripts.js';
import { isCall, isFunction, isMember, keyOf } from './syntax.js';

/** @typedef {import('./syntax.js').Node} Node */
/** @typedef {import('./modules.js').Module} Module */
/** @typedef {{ function: string, about: string, rank: number, route?: string, args?: string[], input?: object }} Entry */
/** @typedef {Entry & { roots: Node[] }} Offer An entry with the code that it consists of. */

const RANK = {
  object: 1,
  otherRoute: 2,
  factory: 2,
  script: 3,
  otherScript: 4,
  demo: 5,
  helper: 6,
};
/** It is added if something better uses the entry, or if the entry seems to ask no model. */
const DOUBT = 10;

const FUNCTION = 'a function';
const USUAL_NAME =
  /^(answer|handler?|default|main|run|ask|chat|respond|(run|ask|call|invoke)Agent)$/;
const USES_MODEL =
  /openai|anthropic|langchain|mastra|genai|generative-ai|ollama|groq|mistral|llamaindex|@ai-sdk|['"]ai['"]|chat\/completions/i;

/** @type {(modules: Module[]) => Array<Entry & { source: string }>} */
export function entriesOf(modules) {
  const offers = modules.flatMap((module) => {
    const doubt = loadedBy(module).some(({ text }) => USES_MODEL.test(text)) ? 0 : DOUBT;
    return offersOf(module).map((offer) => ({
      source: module.path,
      ...offer,
      rank: offer.rank + doubt,
      uses: usedBy(offer.roots),
    }));
  });
  return offers
    .flatMap((offer) => {
      const { roots, uses: _, ...entry } = offer;
      const users = offers.filter((other) => other !== offer && other.uses.has(roots[0]));
      // Several exports can name one value.
      if (
        users.some(
          (other) =>
            other.roots[0] === roots[0] &&
            other.route === offer.route &&
            offers.indexOf(other) < offers.indexOf(offer),
        )
      )
        return [];
      const outer = users.filter((other) => !offer.uses.has(other.roots[0]));
      // A function in a graph or in an agent is a node or a tool.
      if (
        offer.about === FUNCTION &&
        outer.some((other) => kindOf(other.roots[0]) ?? productOf(other.roots[0]))
      )
        return [];
      return {
        ...entry,
        rank: entry.rank + (outer.some(({ rank }) => rank <= entry.rank) ? DOUBT : 0),
      };
    })
    .sort((one, other) => one.rank - other.rank);
}

/** @type {(module: Module) => Offer[]} */
function offersOf(module) {
  const script = scriptOf(module);
  const exported = exportsOf(module);
  const statements = module.nodes[0]?.body.filter(
    (/** @type {Node} */ { type }) => type !== 'ImportDeclaration',
  );
  /** @type {Array<[string, Node]>} */
  const declared = statements?.flatMap(declaredBy) ?? [];
  const hidden = declared.filter(
    ([name, value]) => !exported.has(name) && (kindOf(value) || (!script && USUAL_NAME.test(name))),
  );
  const offers = [...exported, ...hidden].flatMap(([name, value]) =>
    offersFor(module, name, valueOf(value)).map((offer) => {
      // A script runs before each call of another entry of its file. A chat only waits for its user then, and
      // its agent can remember the thread.
      const isAside = script?.isChat
        ? offer.about === FUNCTION
        : script && (!exported.has(name) || (script.readsInput && !script.isGuarded));
      return isAside ? { ...offer, rank: RANK.helper } : offer;
    }),
  );
  if (!script) return offers;

  const { statements: roots, readsInput } = script;
  const rank = isScriptOfPackage(module.path) ? RANK.script : RANK.otherScript;
  const entry = readsInput
    ? { about: 'a script', rank }
    : { about: 'a script that reads no input', rank: RANK.demo };
  return [{ function: '__main__', ...entry, args: argsOfScript(module.nodes), roots }, ...offers];
}

/** @type {(module: Module, name: string, value: Node) => Offer[]} */
function offersFor(module, name, value) {
  if (!value || !name || name.startsWith('_')) return [];
  const roots = [value];
  const product = productOf(value);
  const { about, made } = kindOf(value) ?? product ?? {};
  if (name === 'POST' || (!about && takesRequest(value)))
    return [routeOffer(name, pathOfRoute(module.path), value)];
  if (!about) return module.path.endsWith('x') ? [] : functionOffers(name, value);
  if (product && value.params.some(needsData)) return [];

  const called = product ? `${name}()` : name;
  if (about === APP)
    return routesOf(made).map(([path, handler]) => routeOffer(called, path, handler));
  if (about === MASTRA) {
    /** @type {Node[]} */
    const agents = valueOf(fieldOf(valueOf(made.arguments[0]), 'agents'))?.properties ?? [];
    const named = agents.map((agent) =>
      agents.length > 1 && !product ? `${name}.${keyOf(agent)}` : called,
    );
    return agents.map((agent, index) => ({
      function: named[index],
      about,
      rank: RANK.object,
      roots: [agent],
    }));
  }
  const rank = product || about === BUILDER ? RANK.factory : RANK.object;
  const input = about === GRAPH || about === BUILDER ? inputOfGraph(made) : undefined;
  return [
    { function: called, about: product ? `a factory for ${about}` : about, rank, input, roots },
  ];
}

/** @type {(parameter: Node) => boolean} A factory gets only LangGraph's config. */
const needsData = ({ type, optional, name }) =>
  type !== 'AssignmentPattern' && !optional && !/^_|^(config|cfg|runtime)$/i.test(name);

/** @type {(name: string, value: Node) => Offer[]} */
function functionOffers(name, value) {
  if (value.type === 'NewExpression') {
    /** @type {Node[]} */
    const members = valueOf(value.callee).body?.body ?? [];
    return members
      .filter((member) => member.kind !== 'constructor' && member.accessibility !== 'private')
      .filter((member) => keyOf(member) && isFunction(member.value ?? member))
      .flatMap((member) => functionOffers(`${name}.${keyOf(member)}`, member.value ?? member));
  }
  // A wrapper such as `traceable(answer)` keeps the parameters.
  const callable = isCall(value) && USUAL_NAME.test(name) ? valueOf(value.arguments[0]) : value;
  const isHandler = /^_?res(ponse)?$/.test(callable?.params?.[1]?.name);
  if (!isFunction(callable) || callable.params.length === 0 || isHandler) return [];
  const input = inputOfFunction(callable);
  // A script that calls a function with several arguments knows the other ones.
  const usual =
    callable.params[0].properties?.length > 1 || callable.params.slice(1).some(needsData)
      ? RANK.otherScript
      : RANK.object;
  const rank = USUAL_NAME.test(name) ? usual : RANK.helper - (callable.async ? 1 : 0);
  return [{ function: name, about: FUNCTION, rank, input, roots: [value] }];
}

/** @type {(name: string, path: string, handler: Node) => Offer} */
const routeOffer = (name, path, handler) => ({
  function: name,
  about: `the route POST ${path}`,
  rank: path.endsWith('/chat') ? RANK.object : RANK.otherRoute,
  route: `POST ${path}`,
  input: inputOfRoute(handler),
  roots: [handler],
});

/** @param {string} file Next.js and SvelteKit take the path from the folders. */
function pathOfRoute(file) {
  const [, folders = ''] =
    file.match(/(?:^|\/)(?:app|routes)\/(.*)\/(?:route|\+server)\.\w+$/) ?? [];
  return `/${folders.replace(/\([^/]*\)(\/|$)/g, '')}`;
}

/** @type {(app: Node) => Array<[path: string, handler: Node]>} */
function routesOf(app) {
  if (app.properties) return [['/', valueOf(fieldOf(app, 'fetch'))]];
  return app.module.nodes.flatMap((/** @type {Node} */ node) => {
    const isPost = isCall(node) && isMember(node.callee) && keyOf(node.callee) === 'post';
    const path =
      isPost && kindOf(node.callee.object)?.made === app && constantOf(node.arguments[0]);
    return path && !originOf(node.arguments.at(-1)) ? [[path, valueOf(node.arguments.at(-1))]] : [];
  });
}
