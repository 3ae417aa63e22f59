// Syntax trees of JavaScript and TypeScript, without their types and comments.

/** @typedef {any} Node A node of Babel's tree. After `parsed`, it also has its `parent`. */

const NOT_CODE = new Set(
  'parent module loc extra returnType implements typeAnnotation typeParameters typeArguments superTypeParameters superTypeArguments'.split(
    ' ',
  ),
);
const ONLY_TYPES = new Set([
  'TSInterfaceDeclaration',
  'TSTypeAliasDeclaration',
  'TSDeclareFunction',
]);
const WRAPPER = /^(Await|TSAs|TSSatisfies|TSNonNull)Expression$|^TSTypeAssertion$/;

/** @type {(tools: import('../program/toolchain.js').Toolchain, path: string, text: string) => Node} */
export function parsed({ parse }, path, text) {
  const plugins = ['decorators-legacy', ...(/tsx?$/.test(path) ? ['typescript'] : [])];
  if (!path.endsWith('ts')) plugins.push('jsx');
  const options = { sourceType: 'unambiguous', errorRecovery: true, attachComment: false };
  const { program } = parse(path.endsWith('.json') ? `(${text})` : text, {
    ...options,
    allowAwaitOutsideFunction: true,
    plugins,
  });
  const nodes = [program];
  for (const node of nodes) {
    for (const child of childrenOf(node)) {
      child.parent = node;
      nodes.push(child);
    }
  }
  return program;
}

/** @type {<Key extends object, Value>(compute: (key: Key) => Value) => (key: Key) => Value} Computes each result once. */
export function remembered(compute) {
  const results = new WeakMap();
  return (key) => {
    if (!results.has(key)) results.set(key, compute(key));
    return results.get(key);
  };
}

/** Most nodes are visited several times. */
const CHILDREN = Symbol('children');

/** @type {(node: Node) => Node[]} */
const childrenOf = (node) => (node[CHILDREN] ??= findChildren(node));

/** @type {(node: Node) => Node[]} */
function findChildren(node) {
  const found = [];
  for (const key of Object.keys(node)) {
    const value = node[key];
    if (typeof value !== 'object' || value === null || NOT_CODE.has(key)) continue;
    for (const child of Array.isArray(value) ? value : [value])
      if (typeof child?.type === 'string' && !ONLY_TYPES.has(child.type)) found.push(child);
  }
  return found;
}

/** @type {(node: Node, enters?: (node: Node) => boolean) => Node[]} Returns a node and all below it. */
export function within(node, enters = () => true) {
  const found = [node];
  for (const next of found)
    if (enters(next)) for (const child of childrenOf(next)) found.push(child);
  return found;
}

/** @type {(node: Node) => Node[]} The innermost comes first. */
export const around = (node) => (node.parent ? [node.parent, ...around(node.parent)] : []);

/** @type {(node: Node) => boolean} The signature of an overload is none. */
export const isFunction = (node) => Boolean(node?.params && node.body);

/** @type {(node: Node) => boolean} */
export const isCall = (node) => /(Call|New)Expression$/.test(node?.type);

/** @type {(node: Node) => boolean} */
export const isMember = (node) => /^(Optional)?MemberExpression$/.test(node?.type);

/** @type {(node: Node) => boolean} Whether it is a name whose value the code uses. */
export const isReference = ({ type, parent, start }) =>
  (type === 'Identifier' || type === 'JSXIdentifier') &&
  !parent.type.startsWith('Import') &&
  (parent.computed ||
    parent.shorthand ||
    (parent.key ?? parent.property ?? parent.id)?.start !== start);

/** @type {(node: Node) => Node} Removes `await` and the assertions of types. */
export const bare = (node) =>
  WRAPPER.test(node?.type) ? bare(node.expression ?? node.argument) : node;

/** @type {(node: Node) => string | undefined} */
export function textOf(node) {
  if (node?.type === 'StringLiteral') return node.value;
  return node?.type === 'TemplateLiteral' && node.quasis.length === 1
    ? node.quasis[0].value.cooked
    : undefined;
}

/** @type {(node: Node) => string | undefined} Returns the name of a property or of a member. */
export function keyOf(node) {
  const key = node?.key ?? node?.property;
  return textOf(key) ?? (node?.computed ? undefined : key?.name);
}

/** @type {(node: Node) => string} Returns a text such as `process.env.HOME`, with `?` for other parts. */
export function dotted(node) {
  const value = bare(node);
  return isMember(value) ? `${dotted(value.object)}.${keyOf(value) ?? '?'}` : (value?.name ?? '?');
}

/** @type {(node: Node) => string | undefined} Returns what an `import`, an `export` or a `require` loads. */
export function specifierOf(node) {
  if (!isCall(node))
    return [node?.importKind, node?.exportKind].includes('type') ? undefined : node?.source?.value;
  return node.callee.type === 'Import' || node.callee.name === 'require'
    ? textOf(node.arguments[0])
    : undefined;
}

/** @type {(node: Node) => boolean} Whether it runs whenever its module is loaded, and nothing catches its failure. */
export const isUnconditional = (node) =>
  !around(node).some(
    (outer) => isFunction(outer) || /^(Try|If|Switch|Conditional|Logical)/.test(outer.type),
  );
