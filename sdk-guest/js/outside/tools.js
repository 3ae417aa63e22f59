// Describes and calls the tools of frameworks in the process.

import { finalResult, frameworkOf, validated } from './shapes.js';
import { dataFields } from './values.js';

/** @typedef {Record<string, () => Promise<any>>} Helpers Loads those modules of the frameworks that the project has. */

const SETTINGS = [
  'description',
  'title',
  'strict',
  'returnDirect',
  'responseFormat',
  'needsApproval',
  'requireApproval',
  'providerOptions',
  'providerData',
  'metadata',
  'extras',
];
/** The agent's loop would have to run these. */
const HOOKS = [
  'needsApproval',
  'requireApproval',
  'toModelOutput',
  'onInputStart',
  'onInputDelta',
  'onInputAvailable',
];

/** @type {(tool: any, name: string, helpers: Helpers) => Promise<object>} Returns what the guest needs to make its like. */
export async function describeTool(tool, name, helpers) {
  const framework = frameworkOf(tool);
  const settings = Object.fromEntries(SETTINGS.map((key) => [key, tool[key]]));
  let hook = HOOKS.find((key) => typeof tool[key] === 'function');
  if (framework === 'openai') {
    // This SDK makes a function of a boolean, and only that one may run here.
    const switches = ['needsApproval', 'isEnabled'].filter((key) => tool[key]);
    hook =
      switches.find((key) => !String(tool[key]).includes(`typeof options.${key}`)) ??
      ['inputGuardrails', 'outputGuardrails'].find((key) => tool[key]?.length > 0);
    if (!hook) for (const key of switches) settings[key] = await tool[key]();
  }
  if (hook) {
    throw new TypeError(
      `the tool ${name} has code in \`${hook}\`; define the tool in the sandbox, and let it call a function that is outside`,
    );
  }
  return { framework, name, settings: dataFields(settings), schema: await schemaOf(tool, helpers) };
}

/** @type {(tool: any, helpers: Helpers) => Promise<object>} */
async function schemaOf(tool, helpers) {
  const schema = tool.schema ?? tool.inputSchema ?? tool.input_schema ?? tool.parameters;
  if (!schema) return { type: 'object', properties: {} };
  const library = await helpers[String(frameworkOf(tool))]?.();
  if (library?.convertToOpenAIFunction) return library.convertToOpenAIFunction(tool).parameters;
  const standard = schema['~standard'];
  if (!standard && !schema._def && typeof schema === 'object') return schema.jsonSchema ?? schema;
  const converted =
    (library?.asSchema ?? library?.zodSchema)?.(schema).jsonSchema ??
    standard?.jsonSchema?.input({ target: 'draft-07' }) ??
    (await helpers.zod?.())?.zodToJsonSchema(schema);
  if (converted) return converted;
  throw new TypeError(
    'the schema of a tool cannot become JSON; run: npm install zod-to-json-schema',
  );
}

/** @type {(tool: any, given: any, context: any) => Promise<unknown>} The tool's own schema checks the arguments. */
export async function callTool(tool, given, context) {
  const result = await finalResult(start(tool, given, context));
  if (result?.lc_direct_tool_output) {
    throw new TypeError(
      `${tool.name} has returned a ${result.constructor.name}, which cannot cross the border of the sandbox; define the tool there, and let it call a function that is outside`,
    );
  }
  return result;
}

/** @type {typeof callTool} */
async function start(tool, given, context) {
  switch (frameworkOf(tool)) {
    case 'langchain':
      return tool._call(await validated(tool.schema, given), undefined, context);
    case 'openai':
      return tool.invoke(context, JSON.stringify(given));
    case 'anthropic':
      return tool.run(tool.parse?.(given) ?? given);
    case 'mastra':
      return context.runtimeContext
        ? tool.execute({ ...context, context: given })
        : tool.execute(given, context);
    default:
      return tool.execute(await validated(tool.inputSchema ?? tool.parameters, given), context);
  }
}
