// Finds out how a text reaches an entry: in a field of a graph's state, as the body of a route, or as an argument.

import { loadedBy } from './modules.js';
import { constantOf, declaredBy, fieldOf, originOf, valueOf } from './names.js';
import { dotted, isCall, isMember, keyOf, within } from './syntax.js';

/** @typedef {import('./syntax.js').Node} Node */

/** Names for what a user writes, the likeliest first. */
const USUAL =
  'question query prompt input message userInput userMessage userQuery userPrompt userText msg text topic task request content'.split(
    ' ',
  );

/** @type {(names: string[]) => string | undefined} */
export const likeliest = (names) => USUAL.find((name) => names.includes(name));

/** @type {(node: Node) => string[]} Returns the fields of a schema. Those of a package are taken for messages. */
export function fieldsOf(node) {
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
    if (value?.type === 'LogicalExpression') return isBody(value.left);
    if (/^(\w+\.)?_?req(uest)?\.body$/.test(dotted(value))) return true;
    if (keyOf(value) === 'data' && isCall(valueOf(value.object))) return isBody(value.object);
    if (!isCall(value)) return false;
    // Without a framework, the program reads the body itself.
    const [given] = value.arguments;
    if (/^(get|parse|read)\w*(body|json)$/i.test(dotted(value.callee)))
      return dotted(given).startsWith('req');
    if (dotted(value.callee) === 'JSON.parse' && dotted(given?.left ?? given) === 'body')
      return true;
    if (keyOf(value.callee) === 'valid') return constantOf(value.arguments[0]) === 'json';
    const isRead = keyOf(value.callee) === 'json' && value.arguments.length === 0;
    return isRead
      ? !isCall(valueOf(value.callee.object))
      : /^(parse|safeParse)$/.test(keyOf(value.callee) ?? '') && isBody(value.arguments[0]);
  };
  const fields = nodes
    .flatMap((node) => {
      if (node.id?.properties && isBody(node.init)) return node.id.properties.map(keyOf);
      // A handler may pass on the whole body, whose schema or type then has the fields.
      if (/^(parse|safeParse)$/.test(keyOf(node.callee) ?? '') && isBody(node))
        return fieldsOf(node.callee);
      if (node.id?.typeAnnotation && isBody(node.init)) return typedFieldsOf(node.id).map(keyOf);
      return isMember(node) && isBody(node.object) ? [keyOf(node)] : [];
    })
    .filter((name) => name && !['data', 'error', 'success'].includes(name));
  if (!fields.includes('messages')) return inputOfFields(fields);
  // A chat page sends the model that its user has chosen.
  const field = fields.find((name) => /model/i.test(name));
  const model = field && defaultOf('model', handler.module);
  if (model) return { messages: '{messages}', [field]: model };
  // Without `input`, the messages have the form of the AI SDK, which has no `content`.
  const readsContent = nodes.some((node) => isMember(node) && keyOf(node) === 'content');
  const isOfSdk = !readsContent && loadedBy(handler.module).some(({ links }) => links.has('ai'));
  return handler.params?.[1]?.name && !isOfSdk ? inputOfFields(fields) : undefined;
}

/** @type {(field: string, module: import('./modules.js').Module) => string | undefined} Finds `DEFAULT_PROVIDER` for `modelProvider`. */
function defaultOf(field, module) {
  const word = field.match(/(model|provider)(_?(id|name))?$/i)?.[1];
  if (!word) return undefined;
  const pattern = new RegExp(`default.*${word}`, 'i');
  return loadedBy(module)
    .flatMap(({ nodes }) => nodes[0]?.body.flatMap(declaredBy) ?? [])
    .filter(([name]) => pattern.test(name))
    .map(([, value]) => constantOf(value))
    .find(Boolean);
}

/** @type {(parameter: Node) => boolean} */
export const needsValue = ({ parameter, type, optional }) =>
  parameter
    ? needsValue(parameter)
    : !optional && !['AssignmentPattern', 'RestElement'].includes(type);

/** @type {(parameter: Node) => Node[]} Returns the fields that TypeScript declares for it. */
function typedFieldsOf({ typeAnnotation, module }) {
  const { members, typeName } = typeAnnotation?.typeAnnotation ?? {};
  if (!typeName) return members ?? [];
  const declared = loadedBy(module)
    .flatMap(({ nodes }) => nodes[0]?.body ?? [])
    .map((statement) => statement.declaration ?? statement)
    .find(({ type, id }) => type.startsWith('TS') && id?.name === typeName.name);
  return declared?.typeAnnotation?.members ?? declared?.body?.body ?? [];
}

/**
 * Returns how an event calls a function, and the fields or parameters that are left without a value.
 *
 * @param {string} name
 * @param {Node} callable
 * @returns {{ function: string, input?: Record<string, string>, lacking: string[], takesText: boolean }}
 */
export function callOf(name, { params, module }) {
  const [first] = params;
  const typed = typedFieldsOf(first);
  /** @type {string[]} */
  const fields = (first.properties ?? typed).map(keyOf).filter(Boolean);
  /** @type {string[]} */
  const places = params.map((/** @type {Node} */ one) => (one.left ?? one).name ?? '_');
  const names = fields.length > 0 ? fields : places;
  const needed =
    fields.length > 0
      ? typed.filter(needsValue).flatMap((field) => keyOf(field) ?? [])
      : places.filter((_, index) => needsValue(params[index]));
  const input = inputOfFields(names, needed) ?? {};
  for (const field of needed) {
    const value = input[field] ?? defaultOf(field, module);
    if (value) input[field] = value;
  }
  const lacking = needed.filter((field) => !input[field]);
  const takesText = Boolean(likeliest(names)) || names.includes('messages');
  if (fields.length > 0) return { function: name, input, lacking, takesText };
  // An entry gets only one argument.
  const given = places.slice(0, places.findLastIndex((place) => input[place]) + 1).join(', ');
  return given === places[0] ||
    lacking.length > 0 ||
    !takesText ||
    /^default\b/.test(name) ||
    places.includes('_')
    ? { function: name, lacking: needed.slice(1), takesText }
    : { function: spreading(name, given), input, lacking, takesText };
}

/** @type {(name: string, fields: string) => string} `keep` finds a new object only if the entry's owner holds it. */
function spreading(name, fields) {
  const [, object, method] = name.match(/^(.*\))\.([^.]+)$/) ?? [];
  return object
    ? `({ agent: ${object}, ask({ ${fields} }) { return this.agent.${method}(${fields}); } }).ask`
    : `async ({ ${fields} }) => ${name}(${fields})`;
}

/** @type {(name: string) => string | undefined} */
export function placeholderFor(name) {
  if (/^(thread|session|conversation|chat)_?(id|key)$/i.test(name)) return '{thread}';
  return /^user_?id$/i.test(name) ? '{user}' : undefined;
}

const HISTORY = /^(chat|conversation|message|past|previous|prior)?_?(history|messages)$/i;

/** @type {(fields: string[], needed?: string[]) => Record<string, string> | undefined} */
function inputOfFields(fields, needed = []) {
  if (fields.length === 0) return undefined;
  const main =
    fields.includes('messages') && !likeliest(needed)
      ? 'messages'
      : (likeliest(fields) ??
        fields.find((name) => !placeholderFor(name) && !HISTORY.test(name)) ??
        fields[0]);
  const text = main === 'messages' ? '{messages}' : '{text}';
  const history = main !== 'messages' && fields.find((name) => HISTORY.test(name));
  /** @type {(name: string) => string | undefined} */
  const other = (name) => (name === history ? '{history}' : placeholderFor(name));
  const pairs = fields.map((name) => [name, name === main ? text : other(name)]);
  return Object.fromEntries(pairs.filter(([, value]) => value));
}
