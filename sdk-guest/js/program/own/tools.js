// Puts the tools of frameworks under their rules. The build passes each value that may be a tool, or may have tools, to this module.

import { covers, finalResult, frameworkOf, nameOf } from '../../outside/shapes.js';
import { dataFields, isRecord, mapValues } from '../../outside/values.js';
import { program } from '../source.js';
import { claim } from './dispatched.js';
import { exchange, resultOf } from './exchange.js';
import { METHODS, named } from './methods.js';
import { seenNames, told } from './names.js';
import { telling } from './telling.js';

/** @type {WeakSet<Function>} The methods that ask the host. A copy of a tool has the same one. */
const asking = new WeakSet();

/** @type {<Value>(value: Value, key?: string) => Value} Changes a tool in place, so that the rule holds for each of its users. */
export function noticeTool(value, key) {
  const framework = frameworkOf(value);
  const name = framework && nameOf(value, key);
  if (!name) return value;
  const { rules, functions, outside } = program.own;
  // A tool may call an outside function of its own name, which then has the rule.
  if (!outside.includes(name) && rules.some((rule) => covers(rule, name)))
    govern(value, framework, name);
  else if (functions.length + outside.length > 0) tell(value, framework);
  return value;
}

/** @type {(value: any) => any} Also looks into lists and objects. */
export function noticeTools(value) {
  if (frameworkOf(value)) return noticeTool(value);
  if (Array.isArray(value)) for (const item of value) noticeTool(item);
  else if (isRecord(value)) for (const [key, item] of Object.entries(value)) noticeTool(item, key);
  return value;
}

/** @type {(value: any) => any} For the option `tools`, which can also be a function that chooses them. */
export function noticeOption(value) {
  if (typeof value !== 'function') return noticeTools(value);
  return new Proxy(value, {
    apply(...call) {
      const tools = Reflect.apply(...call);
      return tools instanceof Promise ? tools.then(noticeTools) : noticeTools(tools);
    },
  });
}

/**
 * @param {any} tool
 * @param {import('../../outside/shapes.js').Framework} framework
 * @param {string} name
 * @param {any} schema A JSON schema whose defaults the framework has not filled in.
 */
export function govern(tool, framework, name, schema = tool.parameters) {
  const { key, input: inputIn, withInput, context } = METHODS[framework];
  const body = tool[key];
  if (asking.has(body)) return;
  seenNames.add(name);
  tool[key] = async function (/** @type {any[]} */ ...passed) {
    const input = inputIn(passed);
    if (input instanceof SyntaxError) return `invalid: ${input.message}`;
    const defaults = mapValues(schema?.properties ?? {}, (property) => property.default);
    const given = dataFields({ ...defaults, ...named(input) });
    const reply = claim(name, given) ?? exchange(name, given, () => context(passed));
    return resultOf(reply, async () => {
      const changed = isRecord(input) ? { ...input, ...reply.changes } : reply.changes.input;
      const isChanged = Object.keys(reply.changes).length > 0;
      return finalResult(
        body.apply(this, isChanged ? await withInput(passed, changed, tool) : passed),
      );
    });
  };
  tell(tool, framework);
  asking.add(tool[key]);
}

/** @type {(tool: any, framework: import('../../outside/shapes.js').Framework) => void} */
function tell(tool, framework) {
  const { key, isFromCode } = METHODS[framework];
  const body = tool[key];
  if (told.has(body) || Object.isFrozen(tool)) return;
  tool[key] = function (/** @type {any[]} */ ...passed) {
    return telling(
      tool,
      () => body.apply(this, passed),
      !tool.toModelOutput && !isFromCode?.(passed),
    );
  };
  told.add(tool[key]);
}
