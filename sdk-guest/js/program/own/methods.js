// The method through which each framework runs a tool, and where that has the arguments.

import { validated } from '../../outside/shapes.js';
import { dataFields, isRecord } from '../../outside/values.js';

/**
 * @typedef {object} Method
 * @property {string} key
 * @property {(passed: any[]) => any} input Returns the model's arguments.
 * @property {(passed: any[], input: any, tool: any) => any[] | Promise<any[]>} withInput Replaces them, and has the schema check the new ones.
 * @property {(passed: any[]) => object} context Returns the encoded data that a tool outside gets beside them.
 * @property {(passed: any[]) => boolean} [isFromCode] Whether a workflow makes the call, and no model.
 */

/** @type {(input: any) => Record<string, any>} A tool can also take a single text. */
export const named = (input) => (isRecord(input) ? input : { input });

/** @type {(object: any) => object} */
const dataOf = (object) =>
  dataFields(
    Object.fromEntries(Object.entries(object ?? {}).filter(([key]) => !key.startsWith('__'))),
  );

/** @type {(first: any) => boolean} Before version 1, Mastra passes everything in one object. */
const isEarlyMastra = (first) => typeof first?.runtimeContext?.get === 'function';

/** @type {(context: any) => object} */
const mapOf = (context) => ({
  $type: 'Map',
  value: Object.entries(dataOf(Object.fromEntries(context?.entries() ?? []))),
});

/** @type {Record<import('../../outside/shapes.js').Framework, Method>} */
export const METHODS = {
  ai: {
    key: 'execute',
    input: ([input]) => input,
    withInput: async ([, ...rest], input, tool) => [
      await validated(tool.inputSchema ?? tool.parameters, input),
      ...rest,
    ],
    context: ([, options]) => dataOf(options),
  },
  anthropic: {
    key: 'run',
    input: ([input]) => input,
    withInput: ([, ...rest], input, tool) => [tool.parse?.(input) ?? input, ...rest],
    context: () => ({}),
  },
  langchain: {
    key: '_call',
    input: ([input]) => input,
    withInput: async ([, ...rest], input, tool) => [
      await validated(tool.schema, named(input)),
      ...rest,
    ],
    context: ([
      ,
      ,
      { configurable, context, metadata, toolCall, toolCallId } = /** @type {any} */ ({}),
    ]) => ({
      ...dataOf({ context, metadata, toolCall, toolCallId }),
      configurable: dataOf(configurable),
    }),
  },
  mastra: {
    key: 'execute',
    input: ([first]) => (isEarlyMastra(first) ? first.context : first),
    isFromCode: ([, options]) => !options?.agent && !options?.toolCallId,
    async withInput([first, ...rest], input, tool) {
      const checked = await validated(tool.inputSchema, input);
      return [isEarlyMastra(first) ? { ...first, context: checked } : checked, ...rest];
    },
    context: ([first, options]) =>
      isEarlyMastra(first)
        ? { ...dataOf(first), runtimeContext: mapOf(first.runtimeContext) }
        : { agent: dataOf(options?.agent), requestContext: mapOf(options?.requestContext) },
  },
  openai: {
    key: 'invoke',
    input([, text]) {
      try {
        return JSON.parse(text);
      } catch (error) {
        return error;
      }
    },
    withInput: ([context, , ...rest], input) => [context, JSON.stringify(input), ...rest],
    context: ([run]) => ({ context: dataOf(run?.context) }),
  },
};
