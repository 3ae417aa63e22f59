// What the sandbox gets in place of the exports of an outside module.

import { Reject } from '../../errors.js';
import { byName } from '../../outside/parameters.js';
import { decoded, encoded, isRecord, mapValues } from '../../outside/values.js';
import { absence, placeholder } from '../absent.js';
import { exchange, resultOf } from './exchange.js';
import { seenNames } from './names.js';
import { govern } from './tools.js';

/** @typedef {{ name: string, parameters: import('../../outside/parameters.js').Parameter[], isAsync?: boolean }} Signature */

function execute() {
  throw new Error('this tool is no longer outside, and this version of the program lacks its code');
}

/** @type {Record<string, (library: any, name: string, schema: object, settings: object) => object>} */
const MAKERS = {
  ai(library, name, schema, settings) {
    const parameters = library?.jsonSchema(schema) ?? schema;
    return { ...(!library && { name }), ...settings, parameters, inputSchema: parameters, execute };
  },
  anthropic: (_, name, schema, settings) => ({
    ...settings,
    type: 'custom',
    name,
    input_schema: schema,
    run: execute,
  }),
  langchain: (library, name, schema, settings) =>
    new library.DynamicStructuredTool({ ...settings, name, schema, func: execute }),
  mastra: (library, id, inputSchema, settings) =>
    library.createTool({ ...settings, id, inputSchema, execute }),
  openai: (library, name, parameters, settings) =>
    library.tool({ ...settings, name, parameters, execute }),
};

/** @type {(value: unknown, place: string) => unknown} The host never sees this failure, so the run warns if the program catches it. */
function argumentOf(value, place) {
  try {
    return encoded(value, place);
  } catch (/** @type {any} */ error) {
    throw absence(error.message);
  }
}

/** @param {Signature} signature */
export function outsideFunction({ name, parameters, isAsync }) {
  seenNames.add(name);
  /** @param {unknown[]} values */
  function call(...values) {
    const given = mapValues(byName(parameters, values), (value, key) =>
      argumentOf(value, `in the call of ${name}, ${key}`),
    );
    return resultOf(exchange(name, given));
  }
  const callAsync = async (/** @type {unknown[]} */ ...values) => call(...values);
  return Object.defineProperty(isAsync ? callAsync : call, 'name', { value: name });
}

/**
 * Asks the process for an export whose value the sources do not show.
 *
 * @param {string} name
 * @param {Record<string, unknown>} libraries The modules that make tools, by their frameworks.
 * @param {boolean} isNamed Whether an import names it. Otherwise the program may never use it.
 */
export function outsideValue(name, libraries, isNamed) {
  const { value, raise } = exchange(`${name}:describe`, {});
  const { data } = JSON.parse(String(value ?? raise));
  if (value) return rebuilt(data, libraries);
  const message = `the sandbox cannot import ${name} from outside: ${data.message}`;
  if (isNamed) throw new Reject(message);
  return placeholder(message);
}

/** @type {(description: any, libraries: Record<string, unknown>) => unknown} */
function rebuilt({ parts, isList, signature, tool, data }, libraries) {
  if (parts) {
    const values = mapValues(Object.fromEntries(parts), (part) => rebuilt(part, libraries));
    return isList ? Object.values(values) : values;
  }
  if (signature) return outsideFunction(signature);
  if (!tool) return frozen(decoded(data));
  const { framework, name, schema, settings } = tool;
  const made = MAKERS[framework](libraries[framework], name, schema, decoded(settings));
  govern(made, framework, name, schema);
  return made;
}

/** @type {(value: any) => unknown} The process would not see a change of the copy. */
function frozen(value) {
  if (!Array.isArray(value) && !isRecord(value)) return value;
  Object.values(value).forEach(frozen);
  return Object.freeze(value);
}
