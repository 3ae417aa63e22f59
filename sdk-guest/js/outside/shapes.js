// Recognises the tools of frameworks by their shapes. Both sides use this module.

/** @typedef {'langchain' | 'openai' | 'mastra' | 'anthropic' | 'ai'} Framework */

/** @type {(value: any) => Framework | undefined} A tool of the program's own making usually has the shape of `ai`. */
export function frameworkOf(value) {
  if (typeof value !== 'object' || value === null) return undefined;
  const has = (/** @type {string} */ method) =>
    method in value && typeof value[method] === 'function';
  if (has('_call') && 'returnDirect' in value) return 'langchain';
  if (has('invoke') && value.type === 'function') return 'openai';
  if (has('run') && 'input_schema' in value) return 'anthropic';
  // A workflow of Mastra has the same fields as a tool.
  if (!has('execute') || has('commit')) return undefined;
  if (!['inputSchema', 'parameters', 'description'].some((key) => key in value)) return undefined;
  return 'id' in value && 'mastra' in value ? 'mastra' : 'ai';
}

/** @type {(tool: any, key?: string) => string | undefined} A tool of `ai` is known only by its key. */
export const nameOf = (tool, key) =>
  frameworkOf(tool) === 'mastra' ? tool.id : (tool.name ?? key);

/** @type {(rule: string, name: string) => boolean} */
export const covers = (rule, name) =>
  new RegExp(`^${rule.replace(/[^\w*]/g, '\\$&').replaceAll('*', '.*')}$`).test(name);

/** @type {(schema: any, given: unknown) => Promise<unknown>} Throws if a schema of zod or of its like refuses the value. */
export async function validated(schema, given) {
  if (schema?.parseAsync) return schema.parseAsync(given);
  const outcome = await (schema?.['~standard'] ?? schema)?.validate?.(given);
  if (outcome?.issues || outcome?.error)
    throw outcome.error ?? new TypeError(JSON.stringify(outcome.issues));
  return outcome ? outcome.value : given;
}

/** @param {any} returned A tool that is a generator reports its progress. Returns its final result. */
export async function finalResult(returned) {
  const result = await returned;
  if (!result?.[Symbol.asyncIterator] || !result.next) return result;
  for (let last; ;) {
    const { done, value } = await result.next();
    if (done) return value ?? last;
    last = value;
  }
}
