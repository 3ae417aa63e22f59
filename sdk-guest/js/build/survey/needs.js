// Collects what a program needs from its manifest, and what stands in its way.

import { isBuiltin } from 'node:module';
import { choicesIn } from '../../program/kept/confirming.js';
import { isExpression } from '../../program/naming.js';
import { FAILS_ON_USE, packageOf } from '../program/packages.js';
import { checkModule } from '../program/secrets.js';
import { adviceFor } from '../tools/advice.js';
import { LACKING, misfitsOf, SOCKETS } from './fit.js';
import { fieldsOf, takesRequest } from './inputs.js';
import { kindOf, productOf } from './kinds.js';
import { modelsOf } from './models.js';
import { loadedBy } from './modules.js';
import { declaredBy, exportsOf, originOf, valueOf } from './names.js';
import { appServedBy } from './routes.js';
import { asksLines } from './scripts.js';
import { serversOf } from './servers.js';
import { changedBy, keptBy } from './state.js';
import { dotted, isCall, isMember, isReference, keyOf, specifierOf, textOf } from './syntax.js';

/** @typedef {import('./syntax.js').Node} Node */
/** @typedef {import('./modules.js').Module} Module */

const VARIABLE = /^(?!ERR_)[A-Z][A-Z\d]*(_[A-Z\d]+)+$/;
const ASKS =
  /^(interrupt|interruptOn|humanInTheLoopMiddleware|needsApproval|toolApproval|require(Tool)?Approval)$/;
const CONNECT = 'if the agent needs that, name the server in `connect` of the native section';

/** @type {<Item>(items: Array<Item | undefined>) => Item[]} */
const distinct = (items) => [...new Set(items)].filter((item) => item !== undefined);

/** @type {(path: string) => string} In a collection of integrations, only the whole path names the service. */
const libraryOf = (path) => (path.startsWith('@langchain/community/') ? path : packageOf(path));

/** @type {(main: Module, name: string) => object} */
export function needsOf(main, name) {
  const modules = loadedBy(main);
  const nodes = /** @type {Node[]} */ ([]).concat(...modules.map((module) => module.nodes));
  const names = distinct(nodes.map((node) => (node.type === 'Identifier' ? node.name : undefined)));
  const texts = distinct(nodes.filter((node) => !specifierOf(node.parent)).map(textOf));
  const packages = distinct(
    modules.flatMap(({ links }) =>
      [...links].map(([path, { module }]) =>
        module || isBuiltin(path) || /^[./#]/.test(path) ? undefined : libraryOf(path),
      ),
    ),
  );
  const usesGraphs = packages.some((one) =>
    /^(@langchain\/langgraph|langchain$|deepagents$)/.test(one),
  );
  const stops = (/** @type {Node} */ node) =>
    /^interrupt(Before|After)$/.test(keyOf(node) ?? '') &&
    valueOf(node.value)?.elements?.length !== 0;
  const misfits = misfitsOf(modules, name);
  return {
    ...modelsOf(nodes, texts, packages),
    packages,
    variables: variablesOf(nodes, texts),
    urls: distinct(nodes.map(urlOf)),
    remembers:
      takesTurns(main, name) ||
      names.includes('MemorySaver') ||
      packages.includes('@mastra/memory'),
    keep: keptBy(modules, names, name),
    changed: changedBy(modules),
    uses_store: names.some(
      (one) =>
        one === 'workingMemory' ||
        (usesGraphs && /^(store|getStore|InMemoryStore|StoreBackend)$/.test(one)),
    ),
    asks:
      names.some((one) => ASKS.test(one)) ||
      nodes.some(stops) ||
      (name === '__main__' && modules.some(asksLines) && nodes.some(confirms)),
    mcp: serversOf(modules),
    obstacles: obstaclesOf(modules, true),
    native_obstacles: [
      ...obstaclesOf(modules, false),
      ...misfits
        .filter((misfit) => misfit.endsWith(SOCKETS))
        .map((misfit) => `${misfit}; ${CONNECT}`),
    ],
    native_reasons: misfits,
  };
}

/** @type {(node: Node) => boolean} Whether it is part of a question for yes or no. */
function confirms(node) {
  if (isCall(node)) return /(inquirer|clack).*confirm|keyInYN/.test(originOf(node.callee));
  if (keyOf(node) === 'type') return textOf(node.value) === 'confirm';
  const text = textOf(node) ?? node.value?.cooked ?? '';
  return text.length < 200 && text.includes('/') && Boolean(choicesIn(text));
}

/** @type {(nodes: Node[], texts: string[]) => string[]} */
function variablesOf(nodes, texts) {
  const read = nodes.flatMap((node) => {
    if (isMember(node) && dotted(node.object) === 'process.env') return [keyOf(node)];
    // A schema that checks all variables has their names.
    if (isCall(node) && dotted(node.arguments[0]) === 'process.env')
      return [node.callee, node.arguments[1]].flatMap(fieldsOf);
    return node.id?.properties && dotted(node.init) === 'process.env'
      ? node.id.properties.map(keyOf)
      : [];
  });
  // A computed name is probably among the texts.
  return distinct([
    ...read,
    ...(read.includes(undefined) ? texts.filter((text) => VARIABLE.test(text)) : []),
  ]);
}

/** @type {(node: Node) => string | undefined} Of a template, it returns the beginning if that has the whole host. */
function urlOf(node) {
  const whole = textOf(node);
  if (whole !== undefined) return whole.match(/^https?:\/\/\S+$/)?.[0];
  return node.quasis?.[0].value.cooked?.match(/^https?:\/\/[^\s/]+\/\S*$/)?.[0];
}

/** @type {(main: Module, name: string) => boolean} Whether the entry gets the earlier turns of its thread. */
function takesTurns(main, name) {
  // An expression can lead to any kind of entry.
  if (isExpression(name) || (name === '__main__' && appServedBy(main))) return true;
  const [root] = name.split(/[.(]/);
  const declared = new Map(main.nodes[0].body.flatMap(declaredBy));
  const value = valueOf(exportsOf(main).get(root) ?? declared.get(root));
  const [first] = value?.params ?? [];
  return (
    Boolean(kindOf(value) ?? productOf(value)) ||
    root === 'POST' ||
    (value?.type === 'NewExpression' && name.includes('.')) ||
    takesRequest(value) ||
    first?.name === 'messages' ||
    Boolean(first?.properties?.some((/** @type {Node} */ part) => keyOf(part) === 'messages'))
  );
}

/** @type {(modules: Module[], isSandboxed: boolean) => string[]} */
function obstaclesOf(modules, isSandboxed) {
  /** @type {Map<string, string>} The first place of each problem. */
  const places = new Map();
  /** @type {(node: Node, problem: string) => unknown} */
  const note = ({ module, loc }, problem) =>
    places.has(problem) || places.set(problem, `${module.path}:${loc.start.line}`);
  const messages = [];
  for (const { path, nodes, links, error } of modules) {
    for (const { node, problem, isMissing } of links.values()) {
      if (problem && (isSandboxed || isMissing))
        note(node, isMissing && !isCall(node) ? problem : `${problem}. ${FAILS_ON_USE}`);
    }
    for (const node of nodes) {
      if (/^(Bun|Deno)$/.test(node.object?.name) && keyOf(node) !== 'serve')
        note(
          node,
          `the program does not run in ${node.object.name}, so this line fails if it runs`,
        );
      if (isSandboxed && LACKING.includes(node.name) && isReference(node))
        note(node, `the sandbox does not have ${node.name}, so this line fails if it runs`);
    }
    try {
      checkModule(path, modules[0].path);
    } catch (/** @type {any} */ found) {
      messages.push(found.message);
    }
    messages.push(error);
  }
  return distinct([
    ...messages,
    ...[...places].map(([problem, place]) => `${place}: ${problem}`),
    isSandboxed ? adviceFor(modules[0]) : undefined,
  ]);
}
