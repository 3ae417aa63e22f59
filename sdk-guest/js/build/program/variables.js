// Gives `program/kept/variables.js` access to the program's variables, which JavaScript cannot list.

import { LOCAL, PRIVATE } from '../../program/naming.js';
import { around, isFunction, keyOf, parsed, specifierOf, within } from '../survey/syntax.js';

/** @typedef {import('../survey/syntax.js').Node} Node */

/** @typedef {{ at: number, code: string, replaces?: number }} Edit */

const HARMLESS = /^(Array|Map|Set|Date(\.now)?|Object\.freeze|(crypto\.)?randomUUID)$/;

const ID = /(chat|conversation|session|thread)_?id$/i;
const INVENTS = /random|uuid|nanoid|ulid|cuid|^v[147]$|^Date\b|(create|generate|make|new)\w*id$/i;

/** A chat for the terminal also has its state in the variables of a function. */
const READS_TERMINAL = /readline/;

/** @type {(node: Node) => boolean} Whether it runs once for each call of its function. */
const isOutsideLoops = (node) =>
  !around(node).some(({ type }) => /^(For|While|DoWhile)/.test(type));

/** @type {(node: Node) => boolean} Whether it makes a collection without items. */
const isEmpty = (node) =>
  (node?.elements ?? node?.properties ?? (/^(Map|Set)$/.test(node?.callee?.name) && node.arguments))
    ?.length === 0;

/** @type {(target: Node) => string[]} */
const namesOf = (target) =>
  target?.name
    ? [target.name]
    : [target?.properties, target?.elements, target?.left ?? target?.value ?? target?.argument]
        .flat()
        .filter(Boolean)
        .flatMap(namesOf);

/** @type {(node: Node, onlyEmpty: boolean) => Array<[name: string, isConstant: boolean]>} */
function declaredIn(node, onlyEmpty) {
  if (node?.declare) return [];
  if (node?.type === 'ClassDeclaration') return node.id && !onlyEmpty ? [[node.id.name, true]] : [];
  if (node?.type !== 'VariableDeclaration' || node.kind.endsWith('using')) return [];
  return node.declarations
    .filter((/** @type {Node} */ { init }) =>
      onlyEmpty ? isEmpty(init) : !isFunction(init) && !(init && specifierOf(init)),
    )
    .flatMap((/** @type {Node} */ { id }) => namesOf(id))
    .map((/** @type {string} */ name) => [name, node.kind === 'const']);
}

/** @type {(node: Node, text: string) => boolean} Whether evaluating it again could repeat an action. */
const mayAct = (node, text) =>
  within(node, (part) => !isFunction(part)).some(
    ({ type, kind, callee }) =>
      /^(Assignment|Update|TaggedTemplate|This)Expression$/.test(type) ||
      /^[gs]et$|using/.test(kind) ||
      (callee && !HARMLESS.test(text.slice(callee.start, callee.end))),
  );

/** @type {(statement: Node, path: string, text: string) => Edit[]} Reports a factory to `program/kept/closures.js`. */
function factoryEdits(statement, path, text) {
  const declaration = statement.declaration ?? statement;
  const { id, init: factory = declaration } = declaration.declarations?.[0] ?? declaration;
  if (!id?.name || !isFunction(factory) || factory.async || factory.generator) return [];
  /** @type {Node[][]} */
  const [params, [last, ...before]] = [factory.params, [factory.body?.body].flat().reverse()];
  const object = last?.type === 'ReturnStatement' && last.argument;
  const given = params.map((param) => (param.left ?? param).name);
  const isFactory =
    object?.type === 'ObjectExpression' &&
    within(factory.body).some(isFunction) &&
    given.every((name) => name && name !== 'this') &&
    before.every(({ type }) => /^(Variable|Function)Declaration$/.test(type)) &&
    ![...params, factory.body].some((part) => mayAct(part, text));
  if (!isFactory) return [];
  const names = before.flatMap(({ kind, declarations = [] }) =>
    declarations.flatMap((/** @type {Node} */ one) =>
      kind === 'const' && isFunction(one.init) ? [] : namesOf(one.id),
    ),
  );
  const key = JSON.stringify(`${path}:${id.name}(${[...given, ...names]})`);
  const scope = `{ given: () => [${given}], get: () => [${names}], set: (__manesAll) => [${names}] = __manesAll }`;
  const constants = before.filter(({ kind }) => kind === 'const');
  return [
    ...constants.map(({ start }) => ({ at: start, code: 'let', replaces: 'const'.length })),
    { at: object.start, code: ` __manes.closures.made(${key}, ${scope}, ` },
    { at: object.end, code: ')' },
    { at: statement.end, code: `;__manes.closures.factories.set(${key}, ${id.name});` },
  ];
}

/** @type {(owner: Node) => string} */
const scopeOf = (owner) =>
  owner ? `${(owner.id ?? owner.key ?? owner.parent.id)?.name ?? ''}().` : '';

/** @type {(prefix: string, declared: Array<[name: string, isConstant: boolean]>, isAsync?: boolean) => string} */
const notesOf = (prefix, declared, isAsync = false) =>
  declared
    .map(([name, isConstant]) => {
      const setter = isConstant ? 'void 0' : `(__manesValue) => ${name} = __manesValue`;
      return `;__manes.note(${JSON.stringify(prefix + name)}, () => ${name}, ${setter}, ${isAsync});`;
    })
    .join('');

/** @type {(declarator: Node) => boolean} */
const makesObject = ({ init }) =>
  /^(Array|New|Object)Expression$/.test(init?.type) ||
  /^(build|create|make)/.test(init?.callee?.name);

/** @type {(block: Node, path: string, noted: Map<Node, string[]>) => Edit[]} Notes what a function may still hold while a chat or a server waits. */
function localEdits(block, path, noted) {
  const owner = around(block).find(isFunction);
  if (!owner || !(owner.async || within(block).some(isFunction))) return [];
  const prefix = `${LOCAL}${path}:${scopeOf(owner)}`;
  /** @type {Node[]} */
  const statements = block.body;
  const edits = statements
    .filter(({ declarations }) => declarations && (owner.async || declarations.some(makesObject)))
    .map((one) => {
      const others = declaredIn(one, false).filter(([name]) => !noted.get(one)?.includes(name));
      return { at: one.end, code: notesOf(prefix, others, owner.async) };
    });
  if (block !== owner.body || !owner.async || statements.length === 0) return edits;
  const given = [...(owner.kind === 'method' ? ['this'] : []), ...owner.params.flatMap(namesOf)];
  const code = notesOf(
    prefix,
    given.map((name) => [name, name === 'this']),
    true,
  );
  return [...edits, { at: statements[0].start, code }];
}

/** @type {(node: Node) => Edit[]} Adds the method for `program/kept/private.js`. */
function privateEdits({ type, body, parent, start }) {
  if (type !== 'ClassBody' || parent.declare) return [];
  const fields = /** @type {Node[]} */ (body)
    .filter((member) => member.type === 'ClassPrivateProperty' && !member.static)
    .map(({ key }) => `#${key.id.name}`)
    .map(
      (name) =>
        `'${parent.id?.name ?? ''}${name}': { value: this.${name}, set: (value) => this.${name} = value }`,
    );
  const method = `[globalThis.Symbol.for('${PRIVATE}')]`;
  const code = `${method}() { return { ...super${method}?.(), ${fields} }; }`;
  return fields.length > 0 ? [{ at: start + 1, code }] : [];
}

/** @type {(node: Node, path: string, text: string) => Edit[]} Passes the invented id of a conversation to `program/kept/ids.js`. */
function idEdits(node, path, text) {
  if (!/^(VariableDeclarator|Assignment\w+|\w+Property)$/.test(node.type)) return [];
  const [target, value] = [node.id ?? node.left ?? node, node.init ?? node.right ?? node.value];
  const name = target.name ?? keyOf(target) ?? (target.key ?? target.property)?.id?.name;
  if (!value || !ID.test(name) || node.parent.type === 'ObjectPattern') return [];
  // An alternative, such as an argument of the command, must still count.
  let made = value;
  while (made.type === 'LogicalExpression') made = made.right;
  const invents = within(made, (part) => !isFunction(part) && !part.test).some(
    ({ callee }) => callee && INVENTS.test(text.slice(callee.start, callee.end)),
  );
  if (!invents) return [];
  const place = JSON.stringify(`${path}:${scopeOf(around(node).find(isFunction))}${name}`);
  return [
    { at: made.start, code: `__manes.steadyId(${place}, (` },
    { at: made.end, code: '))' },
  ];
}

/**
 * Returns the source with a call of `__manes.note` after each declaration, on the same line.
 *
 * @param {import('./toolchain.js').Toolchain} tools
 * @param {string} path In the project.
 * @param {string} text
 */
export function withNotedVariables(tools, path, text) {
  let program;
  try {
    program = parsed(tools, path, text);
  } catch {
    // The bundler reports the mistake.
    return text;
  }
  const isChat = READS_TERMINAL.test(text);
  const blocks = within(program).filter(
    (node) => node.type === 'BlockStatement' && isOutsideLoops(node),
  );
  // In other files, the collections that a closure may keep are the likeliest to outlast their function.
  const lasting = blocks.filter((node) => isChat || within(node).some(isFunction));
  /** @type {Node[]} */
  const statements = [program, ...lasting].flatMap(({ body }) => body);
  /** @type {Edit[]} */
  const edits = program.body.flatMap((/** @type {Node} */ one) => factoryEdits(one, path, text));
  const noted = new Map();
  for (const statement of statements) {
    const owner = around(statement).find(isFunction);
    const declared = declaredIn(statement.declaration ?? statement, Boolean(owner) && !isChat);
    noted.set(statement, [...new Map(declared).keys()]);
    edits.push({
      at: statement.end,
      code: notesOf(`${path}:${scopeOf(owner)}`, declared, owner?.async),
    });
  }
  edits.push(...blocks.flatMap((block) => localEdits(block, path, noted)));
  // Of two insertions at one place, the later one ends up first.
  for (const node of within(program))
    edits.push(...privateEdits(node), ...idEdits(node, path, text));
  for (const { at, code, replaces = 0 } of edits.sort((one, other) => other.at - one.at))
    text = text.slice(0, at) + code + text.slice(at + replaces);
  return text;
}
