// Recognises the objects of frameworks by the calls that make them.

import { fieldOf, originOf, returnedBy, valueOf } from './names.js';
import { around, isCall, isFunction, isMember, keyOf, remembered, within } from './syntax.js';

/** @typedef {import('./syntax.js').Node} Node */
/** @typedef {{ about: string, made: Node }} Kind `made` is the first call, such as `new StateGraph(…)`. */

export const GRAPH = 'a graph of LangGraph';
export const BUILDER = 'a graph of LangGraph that is not compiled';
export const MASTRA = 'the agent of a Mastra';
export const APP = 'a web app';
export const ROUTER = 'a router of Express';

const MAKERS = Object.entries({
  [GRAPH]:
    /^(@langchain\/langgraph\S*|langchain|deepagents):(create(React|Deep)?Agent|entrypoint)$/,
  [BUILDER]: /^@langchain\/langgraph\S*:((State|Message)Graph|createSupervisor|createSwarm)$/,
  [MASTRA]: /^@mastra\/core\S*:Mastra$/,
  [APP]:
    /^(hono\S*:Hono|@hono\/zod-openapi:OpenAPIHono|elysia:Elysia|express:(default)?|fastify:(default|fastify)?)$/,
  [ROUTER]: /^express:(default\.)?Router$/,
  'an agent of Mastra': /^@mastra\/core\S*:Agent$/,
  'an agent of the OpenAI Agents SDK': /^@openai\/agents(-core)?:Agent(\.create)?$/,
  'an agent of the AI SDK': /^ai:(ToolLoop|Experimental_)?Agent$/,
  'an agent of LangChain':
    /^(langchain|@langchain\/classic)\/agents:AgentExecutor(\.fromAgentAndTools)?$/,
});

/** @type {(body: Node) => Node[]} The members of a class, and the assignments to them. */
const settersOf = remembered((/** @type {Node} */ body) => [
  ...body.body,
  ...within(body).filter(
    ({ operator, left }) => operator === '=' && left.object?.type === 'ThisExpression',
  ),
]);

/** @type {(member: Node) => Node[]} Returns what `this.NAME` can be. */
function ownValuesOf(member) {
  const body = around(member).find(({ type }) => type === 'ClassBody');
  return (body ? settersOf(body) : [])
    .filter((setter) => keyOf(setter.left ?? setter) === keyOf(member))
    .map((setter) => setter.right ?? setter.value ?? setter);
}

/** @type {(node: Node, seen?: Node[]) => Kind | undefined} */
export function kindOf(node, seen = []) {
  const made = valueOf(node);
  if (made?.object?.type === 'ThisExpression' && !seen.includes(made))
    return ownValuesOf(made)
      .map((value) => kindOf(value, [...seen, made]))
      .find(Boolean);
  if (isFunction(valueOf(fieldOf(made, 'fetch')))) return { about: APP, made };
  if (!isCall(made) || seen.includes(made)) return undefined;
  const origin = originOf(made.callee);
  const [about] = MAKERS.find(([, maker]) => maker.test(origin)) ?? [];
  if (about) return { about, made };
  if (!isMember(made.callee)) return productOf(valueOf(made.callee), [...seen, made]);
  if (made.callee.object.type === 'ThisExpression')
    return productOf(ownValuesOf(made.callee)[0], [...seen, made]);

  const method = keyOf(made.callee) ?? '';
  const owner = kindOf(made.callee.object, [...seen, made]);
  if (owner?.about === BUILDER) return method === 'compile' ? { ...owner, about: GRAPH } : owner;
  const isChained = (owner?.about === APP || owner?.about === ROUTER) && method !== 'listen';
  return isChained || ['withConfig', 'clone'].includes(method) ? owner : undefined;
}

/** @type {(callable: Node, seen?: Node[]) => Kind | undefined} Returns the kind that a factory makes. */
export const productOf = (callable, seen) =>
  isFunction(callable)
    ? returnedBy(callable)
        .map((result) => kindOf(result, seen))
        .find(Boolean)
    : undefined;
