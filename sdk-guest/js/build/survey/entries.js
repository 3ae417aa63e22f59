// Lists what `function` could name. A lower rank is better.

import { argsOfScript } from './commands.js';
import { callOf, inputOfGraph, inputOfRoute, likeliest, takesRequest } from './inputs.js';
import { APP, BUILDER, GRAPH, kindOf, MASTRA, productOf, ROUTER } from './kinds.js';
import { membersOf } from './members.js';
import { loadedBy } from './modules.js';
import { declaredBy, exportsOf, fieldOf, originOf, usedBy, valueOf } from './names.js';
import { appServedBy, routesOf } from './routes.js';
import { asksLines, isScriptOfPackage, scriptOf } from './scripts.js';
import { around, isCall, isFunction, keyOf, remembered } from './syntax.js';

/** @typedef {import('./syntax.js').Node} Node */
/** @typedef {import('./modules.js').Module} Module */
/** @typedef {{ function: string, about: string, rank: number, route?: string, args?: string[], input?: object, steps?: string[], is_unlikely?: boolean }} Entry */
/** @typedef {Entry & { roots: Node[], owner?: Node, app?: Node }} Offer An entry with the code that it consists of. */

const RANK = {
  object: 1,
  otherRoute: 2,
  factory: 2,
  script: 3,
  otherScript: 4,
  answering: 5,
  held: 6,
  idleRoute: 7,
  demo: 7,
  helper: 8,
};
/** It is added if something better uses the entry, or if the entry seems to ask no model. */
const DOUBT = 10;
/** The steps within one rank, for what tells its entries apart. */
const STEPS = 10;

const ANSWERING =
  /^(answer|ask|chat|generate|invoke|query|reply|respond|run|send|execute|process)$|^(call|execute|handle|invoke|process|run|send)\w*(Agent|Chat|Graph|Message|Query|Workflow)|^(answer|ask|chat)[A-Z]/;
const IDLE_PATH =
  /approv|auth|clear|config|delete|feedback|history|ingest|login|register|reset|setting|upload/;
/** Such a route usually answers through another service. */
const WEBHOOK = /\b(callback|sms|voice|webhooks?|whatsapp)\b/;
const ASIDE = /(^|\/)(benchmarks|docs|examples?|scripts)\//;
/** Each event would start such a bot again. */
const BOTS = /^(node-telegram-bot-api|telegraf|grammy|discord\.js|@slack\/bolt|(@\w+\/)?baileys)$/;
const FUNCTION = 'a function';
const USUAL_NAME =
  /^(answer|handler?|default|main|run|ask|chat|respond|(run|ask|call|invoke)Agent)$/;
const USES_MODEL =
  /openai|anthropic|langchain|mastra|genai|generative-ai|ollama|groq|mistral|llamaindex|@ai-sdk|['"]ai['"]|chat\/completions/i;
const ASKS_MODEL = /\b(chat|create|fetch|generate|invoke|run|send|stream)\w*\(/;
/** What a caller gives an agent besides the text. */
const PREPARES = /role['"]?: *['"]system|new SystemMessage|\brun\([^()]*\bcontext\b/;
const USUAL_FILE = /^(src\/)?(agent|app|chat|cli|index|main|server)\.\w+$/;

/** @type {(values: Iterable<Node>, pattern: RegExp) => boolean} */
const mentions = (values, pattern) =>
  [...values].some(({ module, start, end }) => pattern.test(module.text.slice(start, end)));

/** @type {(offer: Offer, module: Module) => boolean} Whether it is the kind of entry that starts a project's bot. */
const isHub = ({ about, args, route, function: name }, { path }) =>
  about === MASTRA || (name === '__main__' && !args && !route && !isScriptOfPackage(path));

/** @type {(values: Set<Node>) => number} */
const lengthOf = remembered((values) =>
  [...values].reduce((sum, { start, end }) => sum + end - start, 0),
);

const namesModel = remembered((/** @type {Module} */ { text }) => USES_MODEL.test(text));

/** @type {(modules: Module[]) => Array<Entry & { source: string }>} */
export function entriesOf(modules) {
  const found = modules.flatMap((module) => {
    const loaded = loadedBy(module);
    const startsBot = loaded.some(({ links }) => [...links.keys()].some((path) => BOTS.test(path)));
    const doubt = loaded.some(namesModel) && !ASIDE.test(module.path) ? 0 : DOUBT;
    return offersOf(module).map((offer) => {
      const uses = usedBy(offer.roots);
      const isTool =
        offer.about === FUNCTION && offer.function === 'default' && !mentions(uses, ASKS_MODEL);
      const isDoubtful = isTool || (startsBot && isHub(offer, module));
      const rank = offer.rank + (isDoubtful ? DOUBT : doubt);
      return { source: module.path, ...offer, rank, uses, loaded };
    });
  });
  /** Those through which the project's own users talk to it. */
  const fronts = found.filter(
    ({ route, function: name, rank }) => (route || name === '__main__') && rank < RANK.answering,
  );
  const started = fronts.filter(({ source }) => isScriptOfPackage(source));
  /** @type {(offer: (typeof found)[0]) => boolean} Whether it is no part of the application, or too small a part. */
  function isBypass(offer) {
    const [module] = offer.loaded;
    if (started.length > 0 && !started.some(({ loaded }) => loaded.includes(module))) return true;
    if (fronts.includes(offer)) return false;
    return fronts.some((front) => {
      if (!front.uses.has(offer.roots[0])) return false;
      if (offer.about === FUNCTION) return started.includes(front) || front.loaded.some(asksLines);
      const added = [...front.uses].filter((value) => !offer.uses.has(value));
      return mentions(added, PREPARES);
    });
  }
  const offers = found.map((offer) =>
    offer.rank < RANK.held && isBypass(offer) ? { ...offer, rank: RANK.held } : offer,
  );
  /** @type {(one: (typeof offers)[0], other: (typeof offers)[0]) => boolean} A script prepares the app that it serves. */
  const precedes = (one, other) =>
    (one.rank - other.rank ||
      Number(other.function === '__main__') - Number(one.function === '__main__') ||
      offers.indexOf(one) - offers.indexOf(other)) < 0;
  const ranked = offers.flatMap((offer) => {
    const { roots } = offer;
    const users = offers.filter(
      (other) =>
        other !== offer &&
        (other.uses.has(roots[0]) || (other.owner !== offer.owner && other.uses.has(offer.owner))),
    );
    // Several exports can name one value.
    if (
      users.some(
        (other) =>
          other.roots[0] === roots[0] && other.route === offer.route && precedes(other, offer),
      )
    )
      return [];
    // An app that another one mounts lacks that one's middleware.
    if (
      offer.app &&
      users.some(
        (other) =>
          other.app &&
          other.roots[0] === roots[0] &&
          other.app !== offer.app &&
          (other.route ?? '').length > (offer.route ?? '').length,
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
    const hub = outer.find(({ about, rank }) => about === MASTRA && rank > offer.rank);
    const step = `the agent runs without the Mastra of ${hub?.source}, which starts a bot; check that its tools and workflows do not need \`mastra\``;
    return {
      ...offer,
      steps: hub ? [step] : offer.steps,
      rank: offer.rank + (outer.some(({ rank }) => rank <= offer.rank) ? DOUBT : 0),
    };
  });
  return ranked
    .map((offer) => {
      const {
        roots: _roots,
        owner: _owner,
        app: _app,
        uses: _uses,
        loaded: _all,
        ...entry
      } = offer;
      const rivals = ranked.filter(({ rank }) => rank === offer.rank);
      if (offer.rank >= DOUBT && ranked.some(({ rank }) => rank < offer.rank)) entry.is_unlikely = true;
      return { ...entry, rank: offer.rank * STEPS + stepOf(offer, rivals) };
    })
    .sort((one, other) => one.rank - other.rank);
}

/** @type {<Rival extends Entry & { source: string, uses: Set<Node> }>(offer: Rival, rivals: Rival[]) => number} */
function stepOf(offer, rivals) {
  /** @type {(rival: typeof offer) => number} The main agent consists of more code than the others, and has threads. */
  const flaws = ({ uses, route, input, source, function: name }) =>
    3 * Number(rivals.some((other) => lengthOf(other.uses) > 1.5 * lengthOf(uses) + 500)) +
    2 * Number(!JSON.stringify([route, input]).includes('{thread}')) +
    Number(name === '__main__' && !route && !USUAL_FILE.test(source)) +
    Number(/stream/i.test(route ?? name));
  if (offer.rank >= RANK.demo && !offer.route) return 0;
  // `--function` cannot choose among the routes of an app.
  const first = rivals.find(
    (other) =>
      other.source === offer.source &&
      other.function === offer.function &&
      flaws(other) === flaws(offer),
  );
  return flaws(offer) + Number(first !== offer);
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
    ([name, value]) =>
      !exported.has(name) &&
      (kindOf(value) ||
        (!script && (USUAL_NAME.test(name) || (value && membersOf(name, value).length > 0)))),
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
  if (!script) return [...serverOffers(module, offers), ...offers];

  const { statements: roots, readsInput, hasMenus } = script;
  const args = argsOfScript(module);
  const rank = isScriptOfPackage(module.path) ? RANK.script : RANK.otherScript;
  const entry =
    readsInput && (String(args).includes('{text}') || !hasMenus)
      ? { about: 'a script', rank }
      : { about: 'a script that reads no input', rank: RANK.demo };
  return [{ function: '__main__', ...entry, args, roots }, ...offers];
}

/** @type {(module: Module, named: Offer[]) => Offer[]} Returns the routes that only work once the script has started its server. */
function serverOffers(module, named) {
  const app = appServedBy(module);
  // Hono's app also works in the sandbox, where no server starts.
  if (!app || (/hono/.test(originOf(app.callee)) && !around(app).some(isFunction))) return [];
  const isLate = module.nodes.some(
    (node) => isCall(node) && keyOf(node.callee) === 'listen' && around(node).some(isFunction),
  );
  if (!isLate && named.some((offer) => offer.route && !offer.function.endsWith('()'))) return [];
  return routesOf(app, module).map(({ path, handler }) => ({
    ...routeOffer('__main__', path, handler),
    app,
  }));
}

/** @type {(module: Module, name: string, value: Node) => Offer[]} */
function offersFor(module, name, value) {
  if (!value || !name || name.startsWith('_')) return [];
  const roots = [value];
  const product = productOf(value);
  const { about, made } = kindOf(value) ?? product ?? {};
  if (name === 'POST' || (!about && takesRequest(value)))
    return [routeOffer(name, pathOfRoute(module.path), value)];
  if (!about && module.path.endsWith('x')) return [];
  if (!about) return [...functionOffers(name, value), ...memberOffers(module, name, value)];
  if (about === ROUTER || (product && value.params.some(needsData))) return [];

  const called = product ? `${name}()` : name;
  if (about === APP)
    return routesOf(made, module).map(({ path, handler }) => ({
      ...routeOffer(called, path, handler),
      app: made,
    }));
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

/** @type {(module: Module, name: string, value: Node) => Offer[]} A method knows best what the graph of its object needs. */
function memberOffers(module, name, value) {
  // Another module's class has no name here.
  if (value.type.startsWith('Class') && value.module !== module) return [];
  return membersOf(name, value)
    .flatMap(([expression, member]) => offersFor(module, expression, valueOf(member)))
    .map((offer) => ({
      ...offer,
      rank: offer.about === FUNCTION || offer.route ? offer.rank : RANK.held,
      // Whatever uses the class may use this member.
      owner: value,
    }));
}

/** @type {(name: string, value: Node) => Offer[]} */
function functionOffers(name, value) {
  // A wrapper such as `traceable(answer)` keeps the parameters.
  const callable = isCall(value) && USUAL_NAME.test(name) ? valueOf(value.arguments[0]) : value;
  const isHandler = /^_?res(ponse)?$/.test(callable?.params?.[1]?.name);
  if (!isFunction(callable) || callable.params.length === 0 || isHandler) return [];
  const { lacking, takesText, ...call } = callOf(name, callable);
  // A script that calls a function with several arguments knows the other ones.
  const usual =
    callable.params[0].properties?.length > 1 || callable.params.slice(1).some(needsData)
      ? RANK.otherScript
      : RANK.object;
  const answers = takesText && lacking.length === 0 && ANSWERING.test(name.split('.').at(-1) ?? '');
  const other = answers ? RANK.answering : RANK.helper - (callable.async ? 1 : 0);
  const steps =
    lacking.length > 0
      ? [
          `\`${name}\` also takes ${lacking.join(', ')}; if it needs that, pass it in \`${call.input ? 'input' : 'function'}\``,
        ]
      : undefined;
  return [
    {
      ...call,
      about: FUNCTION,
      rank: USUAL_NAME.test(name) ? usual : other,
      steps,
      roots: [value],
    },
  ];
}

/** @type {(name: string, path: string, handler: Node) => Offer} */
function routeOffer(name, path, handler) {
  const input = inputOfRoute(handler);
  const field = Object.entries(input ?? {}).find(([, value]) => value === '{text}')?.[0];
  const isGuess = field && !likeliest([field]);
  const other =
    IDLE_PATH.test(path) || (isGuess && WEBHOOK.test(path)) ? RANK.idleRoute : RANK.otherRoute;
  return {
    function: name,
    about: `the route POST ${path}`,
    rank: /\/chat(\/completions|\/{thread})?$/.test(path) ? RANK.object : other,
    route: `POST ${path}`,
    input,
    steps: isGuess
      ? [`check that \`${field}\` in \`input\` is the field for the user's text`]
      : undefined,
    roots: [handler],
  };
}

/** @param {string} file Next.js and SvelteKit take the path from the folders. */
function pathOfRoute(file) {
  const [, folders = ''] =
    file.match(/(?:^|\/)(?:app|routes)\/(.*)\/(?:route|\+server)\.\w+$/) ?? [];
  return `/${folders.replace(/\([^/]*\)(\/|$)/g, '')}`;
}
