// Writes the JavaScript modules and the types for the interfaces of a WIT world.
//
// The input is the JSON of `wit_parser::Resolve`, where types and interfaces refer to each other by
// index. An author imports `local:words/api` as `manes/wit/local/words/api`. Three files belong to
// each interface:
//
// - `api.d.ts` has the types.
// - `api.component.js` imports the functions from the host. The build of a component uses it.
// - `api.js` calls mocks. Node uses it in tests.

/** Returns the files for all interfaces: pairs of path and text. */
export const bindings = (resolve) =>
  resolve.interfaces.flatMap((_, index) => new Bindings(resolve, index).files());

/**
 * Returns the interfaces that the module of a capability exports: pairs of a name and the types of
 * its functions. A toolbox has none.
 */
export function exportedInterfaces(resolve) {
  const { worlds, interfaces, packages } = resolve;
  const world = worlds.find(({ name }) => name === 'component');
  return Object.values(world.exports)
    .map((item) => item.interface?.id)
    .filter((id) => id != null)
    .filter((id) => !/^manes:(agent|tools)@/.test(packages[interfaces[id].package].name))
    .map((id) => [camel(interfaces[id].name), new Bindings(resolve, id).functionTypes()]);
}

const scalars = {
  bool: 'boolean',
  char: 'string',
  string: 'string',
  f32: 'number',
  f64: 'number',
  u64: 'u64',
  s64: 's64',
  u8: 'number',
  u16: 'number',
  u32: 'number',
  s8: 'number',
  s16: 'number',
  s32: 'number',
};

/** Names that JavaScript accepts for exports, but not for declarations. */
const reserved = new Set(
  (
    'await break case catch class const continue debugger default delete do else enum export ' +
    'extends false finally for function if implements import in instanceof interface let new null package private ' +
    'protected public return static super switch this throw true try typeof var void while with yield'
  ).split(' '),
);

const camel = (name) => name.toLowerCase().replace(/-(.)/g, (_, letter) => letter.toUpperCase());
const pascal = (name) => camel(`-${name}`);

class Bindings {
  constructor(resolve, index) {
    this.resolve = resolve;
    this.index = index;
    this.wit = resolve.interfaces[index];
  }

  files() {
    const path = this.path(this.index);
    const declarations = [`${path}.d.ts`, this.declarations(this.functions())];
    const functions = Object.entries(this.functionTypes());
    const classes = Object.entries(this.classTypes());
    if (functions.length + classes.length === 0) return [declarations];

    const constants = (items, value) =>
      items.map(([name, types]) =>
        exported(name, (local) => `const ${local} = ${value(name, JSON.stringify(types))};`),
      );
    // The bundler leaves out unused functions.
    const imports = [
      "import { imported, importedClass } from '#calls';",
      `import * as host from '${path.replace('/', ':')}';\n`,
      ...constants(
        functions,
        (name, types) => `/* @__PURE__ */ imported('${name}', ${types}, host.${name})`,
      ),
      ...constants(classes, (name, types) => `importedClass('${name}', ${types}, host.${name})`),
    ];
    const mocks = [
      "import { mocked } from '#mocks';\n",
      ...constants(functions, (name, types) => `mocked('manes/wit/${path}', '${name}', ${types})`),
      ...constants(classes, (name) => `mocked('manes/wit/${path}', '${name}')`),
    ];
    return [
      declarations,
      [`${path}.component.js`, `${imports.join('\n')}\n`],
      [`${path}.js`, `${mocks.join('\n')}\n`],
    ];
  }

  functions() {
    return Object.values(this.wit.functions).filter(({ name }) => !name.startsWith('['));
  }

  /** The types of all functions, as `values.js` expects them. */
  functionTypes() {
    return Object.fromEntries(
      this.functions().map((item) => [camel(item.name), this.callTypes(item)]),
    );
  }

  /**
   * The types of the constructor, the methods and the static functions of each resource. The engine
   * has no class for a resource without functions.
   */
  classTypes() {
    const classes = Object.entries(this.wit.types)
      .filter(([, id]) => this.resolve.types[id].kind === 'resource' && this.methods(id).length > 0)
      .map(([name, id]) => {
        const types = { create: { params: [] }, methods: {}, statics: {} };
        for (const { form, method, item } of this.methods(id)) {
          if (form === 'constructor') types.create = this.callTypes(item);
          else types[`${form}s`][method] = this.callTypes(item);
        }
        return [pascal(name), types];
      });
    return Object.fromEntries(classes);
  }

  callTypes({ params, result }) {
    const outcome = this.result(result);
    return {
      params: params.map(({ name, type }) => [camel(name), this.valueType(type)]),
      result: this.valueType(outcome ? outcome.ok : result) ?? undefined,
      ...(outcome && { canFail: true }),
    };
  }

  /** A type as `values.js` expects it, or null. */
  valueType(reference) {
    if (reference == null || typeof reference === 'string') return reference ?? null;
    const [[form, value]] = Object.entries(this.resolve.types[reference].kind);
    const fields = (items, type) =>
      Object.fromEntries(items.map((item) => [camel(item.name), type(item)]));
    switch (form) {
      case 'type':
        return this.valueType(value);
      case 'handle':
        return { resource: pascal(this.resolve.types[value.own ?? value.borrow].name) };
      case 'list':
        return { list: this.valueType(value) };
      case 'fixed-length-list':
        return { list: this.valueType(value[0]) };
      case 'tuple':
        return { tuple: value.types.map((part) => this.valueType(part)) };
      case 'option':
        return this.isOption(value)
          ? { variant: { some: this.valueType(value), none: null } }
          : { option: this.valueType(value) };
      case 'result':
        return { variant: { ok: this.valueType(value.ok), err: this.valueType(value.err) } };
      case 'enum':
        return { enum: value.cases.map(({ name }) => name) };
      case 'record':
        return { record: fields(value.fields, ({ type }) => this.valueType(type)) };
      case 'flags':
        return { record: fields(value.flags, () => ({ option: 'bool' })) };
      case 'variant':
        return {
          variant: Object.fromEntries(
            value.cases.map(({ name, type }) => [name, this.valueType(type)]),
          ),
        };
      default:
        return { any: form };
    }
  }

  /** `local/words/api` for the interface `api` of the package `local:words@0.1.0`. */
  path(index) {
    const { name, package: owner } = this.resolve.interfaces[index];
    return `${this.resolve.packages[owner].name.replace(/@.*/, '').replace(':', '/')}/${name}`;
  }

  declarations(functions) {
    const types = Object.values(this.wit.types).map((id) =>
      this.declare(this.resolve.types[id], id),
    );
    const calls = functions.map((item) =>
      documented(
        this.docs(item),
        exported(camel(item.name), (local) => `function ${local}${this.signature(item)};`),
      ),
    );
    const text = [...types, ...calls].join('\n');
    const large = ['u64', 's64'].filter((type) => new RegExp(`\\b${type}\\b`).test(text));
    const aliases = large.map((type) =>
      documented(['A whole number below 2 ** 53. Others are errors.'], `type ${type} = number;`),
    );
    return [
      '// Written by `manes build`. Changes will be lost.\n',
      ...aliases,
      text,
      'export {};\n',
    ]
      .filter(Boolean)
      .join('\n');
  }

  /** Declares a type of this interface. */
  declare({ name, kind, docs }, id) {
    const type = pascal(name);
    const fields = (items, value, mark = '') =>
      items
        .map((item) => documented(lines(item), `${camel(item.name)}${mark}: ${value(item)};`, '  '))
        .join('');
    const text = () => {
      if (kind === 'resource') return `export class ${type} {\n${this.methodDeclarations(id)}}`;
      if (kind.record)
        return `export interface ${type} {\n${fields(kind.record.fields, (field) => this.type(field.type))}}`;
      if (kind.flags)
        return `export interface ${type} {\n${fields(kind.flags.flags, () => 'boolean', '?')}}`;
      return `export type ${type} = ${this.structure(kind)};`.replace('= \n', '=\n');
    };
    return documented(lines({ docs }), text());
  }

  /**
   * The functions of a resource: `[constructor]list`, `[method]list.add` and `[static]list.open`.
   * The first parameter of a method is `this`, and is left out.
   */
  methods(resource) {
    return Object.values(this.wit.functions)
      .filter(({ kind }) => Object.values(kind).includes(resource))
      .map((item) => {
        const [, form, name] = item.name.match(/^\[(\w+)\][^.]*\.?(.*)/);
        const params = form === 'method' ? item.params.slice(1) : item.params;
        return { form, method: camel(name), item: { ...item, params } };
      });
  }

  methodDeclarations(resource) {
    const text = {
      constructor: (_, { params }) => `constructor(${this.parameters(params)});`,
      method: (name, item) => `${name}${this.signature(item)};`,
      static: (name, item) => `static ${name}${this.signature(item)};`,
    };
    return this.methods(resource)
      .map(({ form, method, item }) => documented(this.docs(item), text[form](method, item), '  '))
      .join('');
  }

  parameters(params) {
    const local = (name) => (reserved.has(name) ? `${name}_` : name);
    return params.map(({ name, type }) => `${local(camel(name))}: ${this.type(type)}`).join(', ');
  }

  /**
   * A function with a `result` returns its first type, and throws an error with the second one as
   * `payload`.
   */
  signature({ params, result }) {
    const outcome = this.result(result);
    const returned = outcome ? outcome.ok : result;
    return `(${this.parameters(params)}): ${returned == null ? 'void' : this.type(returned)}`;
  }

  docs(item) {
    const error = this.result(item.result)?.err;
    return error == null
      ? lines(item)
      : [...lines(item), `@throws An error whose \`payload\` is \`${this.type(error)}\`.`];
  }

  /** The parts of a type, if it is a `result`. */
  result(id) {
    const { type, result } = this.resolve.types[id]?.kind ?? {};
    return type == null ? result : this.result(type);
  }

  isOption(reference) {
    return Boolean(this.resolve.types[reference]?.kind.option);
  }

  /** The TypeScript form of a reference: the name of a simple type, or the index of another one. */
  type(reference) {
    if (typeof reference === 'string') return scalars[reference] ?? 'unknown';
    const { name, kind, owner } = this.resolve.types[reference];
    if (!name) return this.structure(kind);
    if (owner?.interface === this.index) return pascal(name);
    return `import('../../${this.path(owner.interface)}.js').${pascal(name)}`;
  }

  structure(kind) {
    const [[form, value]] = Object.entries(kind);
    const inner = (reference) => (reference == null ? 'undefined' : this.type(reference));
    switch (form) {
      case 'type':
        return this.type(value);
      case 'handle':
        return this.type(value.own ?? value.borrow);
      case 'list':
        return value === 'u8' ? 'Uint8Array' : `Array<${this.type(value)}>`;
      case 'fixed-length-list':
        return `Array<${this.type(value[0])}>`;
      case 'map':
        return `Map<${this.type(value[0])}, ${this.type(value[1])}>`;
      case 'tuple':
        return `[${value.types.map((part) => this.type(part)).join(', ')}]`;
      case 'option':
        return this.isOption(value)
          ? `{ tag: 'some'; val: ${this.type(value)} } | { tag: 'none' }`
          : `${this.type(value)} | null`;
      case 'result':
        return `{ tag: 'ok'; val: ${inner(value.ok)} } | { tag: 'err'; val: ${inner(value.err)} }`;
      case 'enum':
        return value.cases.map(({ name }) => `'${name}'`).join(' | ');
      case 'variant':
        return value.cases
          .map(
            (item) =>
              `\n${comment(lines(item), '  ')}  | { tag: '${item.name}'${
                item.type == null ? '' : `; val: ${this.type(item.type)}`
              } }`,
          )
          .join('');
      default:
        return 'unknown'; // streams and futures, which recorded components do not have
    }
  }
}

/** Exports a declaration, under another local name if necessary. */
const exported = (name, declare) =>
  reserved.has(name)
    ? `${declare(`${name}_`)}\nexport { ${name}_ as ${name} };`
    : `export ${declare(name)}`;

const lines = ({ docs }) => docs?.contents.split('\n') ?? [];

const documented = (docs, text, indent = '') => `${comment(docs, indent)}${indent}${text}\n`;

function comment(docs, indent) {
  const safe = docs.map((line) => line.replaceAll('*/', '*\\/'));
  if (safe.length < 2) return safe.map((line) => `${indent}/** ${line} */\n`).join('');
  return `${indent}/**\n${safe.map((line) => `${`${indent} * ${line}`.trimEnd()}\n`).join('')}${indent} */\n`;
}
