// Finds the routes for POST of a web app, also in the routers that it mounts.

import { APP, kindOf, ROUTER } from './kinds.js';
import { loadedBy } from './modules.js';
import { constantOf, exportsOf, fieldOf, originOf, valueOf } from './names.js';
import { placeholderFor } from './inputs.js';
import { around, isCall, isFunction, isMember, keyOf, specifierOf, within } from './syntax.js';

/** @typedef {import('./syntax.js').Node} Node */
/** @typedef {import('./modules.js').Module} Module */
/** @typedef {{ path: string, handler: Node }} Route */

/** @type {(node: Node) => Node} Like `valueOf`, but also sees into a whole module and into an object of a class. */
function targetOf(node) {
  const value = valueOf(node);
  const owner = isMember(value) ? valueOf(value.object) : value;
  const isNamespace = owner?.type === 'ImportNamespaceSpecifier';
  const module = owner?.module.links.get(specifierOf(isNamespace ? owner.parent : owner))?.module;
  const name = isMember(value) ? (keyOf(value) ?? '') : 'default';
  if (module) return valueOf(exportsOf(module).get(name)) ?? value;
  const kind = owner?.type === 'NewExpression' ? valueOf(owner.callee) : owner;
  const members = kind?.type.startsWith('Class') ? kind.body.body : [];
  return fieldOf({ properties: members }, name) ?? value;
}

/** @type {(handler: Node) => Node} Finds the controller in `(req, res) => desk.answer(req, res)`. */
function delegateOf(handler) {
  const name = handler?.params?.[0]?.name;
  const uses = name && handler.body ? within(handler.body).filter((one) => one.name === name) : [];
  const isPassed = uses.length === 1 && uses[0].parent.arguments?.[0] === uses[0];
  // A helper that gets only the request leaves the work to the handler.
  const isWhole =
    isPassed && (uses[0].parent.arguments.length > 1 || uses[0].parent === handler.body);
  return isWhole ? [targetOf(uses[0].parent.callee)].find(isFunction) : undefined;
}

/** @type {(node: Node) => Node} Removes a wrapper, as in `asyncHandler(answer)` or `desk.answer.bind(desk)`. */
function handlerOf(node) {
  const value = targetOf(node);
  if (!isCall(value)) return delegateOf(value) ?? value;
  const inner = keyOf(value.callee) === 'bind' ? value.callee.object : value.arguments[0];
  return [targetOf(inner), targetOf(value.callee)].find(isFunction) ?? value;
}

/** @type {(main: Module) => Node[]} */
const methodCallsOf = (main) =>
  loadedBy(main).flatMap(({ nodes }) =>
    nodes.filter((node) => isCall(node) && isMember(node.callee)),
  );

/** @type {(node: Node) => boolean} */
const isPlainServer = (node) =>
  isCall(node) &&
  /^(node:)?http:(default\.)?createServer$/.test(originOf(node.callee)) &&
  isFunction(targetOf(node.arguments[0]));

/** @type {(listener: Node) => Route[]} Reads conditions such as `method === 'POST' && url === '/chat'`. */
const comparedRoutes = (listener) =>
  within(listener).flatMap(({ type, test, consequent }) => {
    const equal =
      type === 'IfStatement' ? within(test).filter((one) => one.operator?.startsWith('==')) : [];
    const texts = equal.map(({ right }) => constantOf(right));
    const path = texts.find((text) => text?.startsWith('/'));
    if (!path || !texts.includes('POST')) return [];
    const delegate = delegateOf({ params: listener.params, body: consequent });
    return [{ path, handler: delegate ?? consequent }];
  });

/** @type {(app: Node, main: Module) => Route[]} Leaves out the routes with a parameter that an event cannot fill. */
export function routesOf(app, main) {
  if (app.properties) return [{ path: '/', handler: valueOf(fieldOf(app, 'fetch')) }];
  if (isPlainServer(app)) return comparedRoutes(targetOf(app.arguments[0]));
  const calls = methodCallsOf(main).filter(({ callee }) =>
    /^(basePath|post|register|route|use)$/.test(keyOf(callee) ?? ''),
  );
  const plugins = calls
    .filter(({ callee }) => keyOf(callee) === 'register')
    .map((call) => handlerOf(call.arguments[0]));

  /** @type {(call: Node) => Node} A function that adds routes gets the app as a parameter. */
  const ownerOf = (call) => {
    const object = targetOf(call.callee.object);
    if (object.type !== 'Identifier') return kindOf(object)?.made;
    return (
      /^(app|fastify|server)$/.test(object.name) &&
      (around(call).find((outer) => plugins.includes(outer)) ?? app)
    );
  };
  /** @type {(owner: Node, seen: Node[]) => Route[]} */
  const below = (owner, seen) => {
    const own = seen.includes(owner) ? [] : calls.filter((call) => ownerOf(call) === owner);
    const base = constantOf(own.find(({ callee }) => keyOf(callee) === 'basePath')?.arguments[0]);
    const routes = own.flatMap((call) => {
      const { callee, arguments: given } = call;
      if (keyOf(callee) === 'register')
        return mounted(
          constantOf(fieldOf(given[1], 'prefix')),
          below(handlerOf(given[0]), [...seen, owner]),
        );
      if (keyOf(callee) === 'post') {
        const path = constantOf(given[0]) ?? pathOfChain(callee.object);
        return path && !originOf(given.at(-1)) ? [{ path, handler: handlerOf(given.at(-1)) }] : [];
      }
      const { about, made } = kindOf(targetOf(given.at(-1))) ?? {};
      return about === APP || about === ROUTER
        ? mounted(constantOf(given[0]), below(made, [...seen, owner]))
        : [];
    });
    return mounted(base, routes);
  };
  return below(app, [])
    .map((route) => ({
      ...route,
      path: route.path.replace(/:(\w+)\??/g, (all, name) => placeholderFor(name) ?? all),
    }))
    .filter(({ path }) => /^\/[^:*\s]*$/.test(path));
}

/** @type {(node: Node) => string | undefined} Returns the path in `app.route('/chat').get(…)`. */
function pathOfChain(node) {
  if (!isCall(node)) return undefined;
  return keyOf(node.callee) === 'route'
    ? constantOf(node.arguments[0])
    : pathOfChain(node.callee.object);
}

/** @type {(prefix: string | undefined, routes: Route[]) => Route[]} */
const mounted = (prefix, routes) =>
  routes.map((route) => ({
    ...route,
    path: prefix
      ? `${prefix}/${route.path}`.replace(/\/+/g, '/').replace(/(?<=.)\/$/, '')
      : route.path,
  }));

/** @type {(module: Module) => Node} Returns the call that has made the app which this module serves. */
export function appServedBy({ nodes }) {
  const served = nodes.filter(isCall).flatMap(({ callee, arguments: [first] }) => {
    if (keyOf(callee) === 'listen') return [callee.object];
    const serves = /^(createServer|serve)$/.test(keyOf(callee) ?? callee.name);
    return serves ? [fieldOf(first, 'fetch')?.object ?? first] : [];
  });
  const app = served
    .map((node) => kindOf(targetOf(node)))
    .find((kind) => kind?.about === APP && isCall(kind.made))?.made;
  return app ?? served.map(targetOf).find(isPlainServer);
}
