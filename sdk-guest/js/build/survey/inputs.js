// Finds out how a text reaches an entry: in a field of a graph's state, as the body of a route, or as an argument.

import { loadedBy } from './modules.js';
import { constantOf, declaredBy, fieldOf, originOf, valueOf } from './names.js';
import { dotted, isCall, isMember, keyOf, within } from './syntax.js';

/** @typedef {import('./syntax.js').Node} Node */

/** Names for what a user writes, the likeliest first. */
const USUAL =
  'question query prompt input message userInput userMessage text topic task request'.split(' ');

/** @type {(names: string[]) => string | undefined} */
const likeliest = (names) => USUAL.find((name) => names.includes(name));

/** @type {(node: Node) => string[]} Returns the fields of a schema. Those of a package are taken for messages. */
function fieldsOf(node) {
  const value = valueOf(node);
  if (/Messages|AgentState/.test(originOf(value))) return ['messages'];
  if (isMember(value)) return fieldsOf(value.object);
  if (isCall(value)) return [...fieldsOf(value.callee), ...fieldsOf(value.arguments[0])];
  return (value?.properties ?? []).flatMap(
    (/** @type {Node} */ part) => keyOf(part) ?? fieldsOf(part.argument),
  );
}

/** @param {Node} made The call that makes a graph. Returns its `input`, unless it takes messages. */
export function inputOfGraph(made) {
  if (!originOf(made.callee).endsWith(':StateGraph')) return undefined;
  const [first, second] = made.arguments.map((/** @type {Node} */ given) => valueOf(given));
  const hasParts = ['stateSchema', 'state', 'channels', 'output'].some((name) =>
    fieldOf(first, name),
  );
  const parts = hasParts
    ? ['input', 'stateSchema', 'state', 'channels'].map((name) => fieldOf(first, name))
    : [];
  const fields = fieldsOf([fieldOf(second, 'input'), ...parts, first].find(Boolean));
  if (fields.length === 0 || fields.includes('messages')) return undefined;
  return { [likeliest(fields) ?? fields[0]]: '{text}' };
}

/** @param {Node} value Express has a type of the same name, and passes the response as well. */
export function takesRequest(value) {
  const [first, second] = value?.params ?? [];
  const type = first?.typeAnnotation?.typeAnnotation.typeName?.name;
  return /^(Next)?Request$/.test(type) && !/^_?res/.test(second?.name);
}

/** @param {Node} handler Returns its `input`, unless it takes the messages of a chat client. */
export function inputOfRoute(handler) {
  const nodes = within(handler);
  /** @type {(node: Node) => boolean} */
  const isBody = (node) => {
    const value = valueOf(node);
    if (!isCall(value)) return false;
    const isRead = keyOf(value.callee) === 'json' && value.arguments.length === 0;
    return isRead
      ? !isCall(valueOf(value.callee.object))
      : keyOf(value.callee) === 'parse' && isBody(value.arguments[0]);
  };
  const fields = nodes.flatMap((node) => {
    if (node.id?.properties && isBody(node.init)) return node.id.properties.map(keyOf);
    return isMember(node) && isBody(node.object) ? [keyOf(node)] : [];
  });
  if (!fields.includes('messages')) return inputOfFields(fields);
  // A chat page sends the model that its user has chosen.
  const field = fields.find((name) => /model/i.test(name));
  const model = field && defaultModelOf(handler.module);
  return model ? { messages: '{messages}', [field]: model } : undefined;
}

/** @type {(module: import('./modules.js').Module) => string | undefined} */
const defaultModelOf = (module) =>
  loadedBy(module)
    .flatMap(({ nodes }) => nodes[0]?.body.flatMap(declaredBy) ?? [])
    .filter(([name]) => /default.*model/i.test(name))
    .map(([, value]) => constantOf(value))
    .find(Boolean);

/** @param {Node} callable Returns its `input`, if it takes the fields of an object. */
export const inputOfFunction = ({ params: [first] }) =>
  inputOfFields((first.properties ?? []).map(keyOf).filter(Boolean));

/** @param {string[]} fields */
function inputOfFields(fields) {
  if (fields.length === 0) return undefined;
  const main = fields.includes('messages') ? 'messages' : (likeliest(fields) ?? fields[0]);
  /** @type {(name: string) => string | false} */
  const filling = (name) =>
    (name === main && (main === 'messages' ? '{messages}' : '{text}')) ||
    (/^(thread|session|conversation|chat)_?id$/i.test(name) && '{thread}') ||
    (/^user_?id$/i.test(name) && '{user}');
  return Object.fromEntries(fields.filter(filling).map((name) => [name, filling(name)]));
}

/** @param {Node[]} nodes A script. Returns its `args`, if it takes the text as an option. */
export function argsOfScript(nodes) {
  const options = nodes.filter(isCall).flatMap(({ callee, arguments: [first] }) => {
    if (/\.(requiredOption|option)$/.test(dotted(callee)))
      return constantOf(first)?.match(/(?<=--|^)\w[\w-]+/) ?? [];
    const table =
      originOf(callee).endsWith(':parseArgs') && valueOf(fieldOf(valueOf(first), 'options'));
    return table?.properties?.map(keyOf) ?? [];
  });
  const option = likeliest(options);
  return option ? [`--${option}={text}`] : undefined;
}
