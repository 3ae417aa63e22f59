// Finds the models that a program names, and the providers at which it asks them.

import { existsSync, readFileSync, statSync } from 'node:fs';
import { fieldOf, originOf, valueOf } from './names.js';
import { around, dotted, isCall, isMember, keyOf, textOf } from './syntax.js';

/** @typedef {import('./syntax.js').Node} Node */

const MAY_NAME_MODEL = /^(?=.*[\d/-])(?!https?:|openai\/resources)[a-z][\w.:/@-]{1,99}$/i;
/** The client of a provider, whose name is in the group. */
const PROVIDER =
  /^@(?:ai-sdk|langchain|openrouter)\/(anthropic|cerebras|deepseek|fireworks|google(?:-genai)?|groq|mistral(?:ai)?|ollama|openai|together(?:ai)?|xai):/;
const CLIENT = /openai|anthropic|ai-sdk|genai|generative-ai|groq|mistral|ollama|langchain\S*:Chat/;
const CLOUD = /^(Azure(Chat)?OpenAI\w*|ChatBedrock\w*|(create)?(azure|(amazon)?bedrock))$/i;
/** The addresses and the own packages of each provider. */
const SIGNS = Object.entries({
  anthropic: /^https:\/\/api\.anthropic\.com(\/|$)|^@anthropic-ai\/sdk$/,
  deepseek: /^https:\/\/api\.deepseek\.com(\/|$)/,
  fireworks: /^https:\/\/api\.fireworks\.ai\//,
  gemini: /^https:\/\/generativelanguage\.googleapis\.com\/|^@google\/gen(ai|erative-ai)$/,
  groq: /^https:\/\/api\.groq\.com(\/|$)|^groq-sdk$/,
  mistral: /^https:\/\/api\.mistral\.ai\/|^@mistralai\/mistralai$/,
  ollama: /^http:\/\/(localhost|127\.0\.0\.1):11434(\/|$)|^ollama(-ai-provider.*)?$/,
  openai: /^https:\/\/api\.openai\.com(\/|$)/,
  openrouter: /^https:\/\/openrouter\.ai\/api|^@openrouter\//,
  together: /^https:\/\/api\.together\.(ai|xyz)\/|^together-ai$/,
  xai: /^https:\/\/api\.x\.ai\//,
});

/** @type {(sign?: string) => string | undefined} */
const providerAt = (sign = '') => SIGNS.find(([, pattern]) => pattern.test(sign))?.[0];

/** @type {(node: Node) => Node[]} Returns both values of `process.env.MODEL ?? 'gpt-5'`. */
function choicesOf(node) {
  const [found, values] = [new Set([valueOf(node)]), /** @type {Node[]} */ ([])];
  for (const value of found) {
    if (value?.type === 'LogicalExpression')
      found.add(valueOf(value.left)).add(valueOf(value.right));
    else if (value) values.push(value);
  }
  return values;
}

/** @type {(node: Node) => string | undefined} */
const variableOf = (node) => dotted(node).match(/\benv\.(\w+)$/)?.[1];

/** @type {(file: string, name: string) => string | undefined} */
function listedIn(file, name) {
  const text = existsSync(file) && statSync(file).isFile() ? readFileSync(file, 'utf8') : '';
  return text.match(new RegExp(`^(?:export +)?${name} *= *["']?([^\\s"'#]+)`, 'm'))?.[1];
}

/** @type {(node: Node) => string | undefined} Returns the text that the program would have on this machine. */
function settingOf(node) {
  const choices = choicesOf(node);
  const names = choices.flatMap((choice) => variableOf(choice) ?? []);
  return [
    ...names.map((name) => process.env[name] ?? listedIn('.env', name)),
    ...choices.map(textOf),
    ...names.map((name) => listedIn('.env.example', name)),
  ].find(Boolean);
}

/** @type {(node: Node) => boolean} */
const isAddress = (node) =>
  /^base(URL|Path)$/i.test(keyOf(node) ?? '') && node.parent.type !== 'ObjectPattern';

/** @type {(node: Node) => string} Returns the origin of the function that gets this option. */
const receiverOf = (node) => originOf(around(node).find(isCall)?.callee);

/** @type {(options: Node) => string | undefined} Returns the provider at the address in these options. */
function providerIn(options) {
  const { properties = [] } = valueOf(fieldOf(options, 'configuration')) ?? options ?? {};
  return providerAt(settingOf(properties.find(isAddress)?.value));
}

/** @type {(node: Node) => [name?: string, provider?: string]} Reads `anthropic('x')`, `model: 'x'` or `MODEL = 'x'`. */
function modelAt(node) {
  if (!isCall(node)) {
    const name = keyOf(node.left ?? node) ?? (node.id ?? node.left)?.name ?? '';
    if (!/model(_?(name|id))?$/i.test(name)) return [];
    const model = settingOf(node.init ?? node.value ?? node.right);
    return MAY_NAME_MODEL.test(model ?? '') ? [model, providerIn(node.parent)] : [];
  }
  const client = valueOf(isMember(node.callee) ? node.callee.object : node.callee);
  const origin = originOf(isCall(client) ? client.callee : client);
  const [, provider] = origin.match(PROVIDER) ?? origin.match(/^@(openrouter)\//) ?? [];
  if (!provider || /^(invoke|stream|embedQuery)$/.test(keyOf(node.callee) ?? '')) return [];
  const options = valueOf(node.arguments[0]);
  return [
    settingOf(fieldOf(options, 'model') ?? fieldOf(options, 'modelName') ?? options),
    providerIn(options) ??
      providerIn(valueOf(client.arguments?.[0])) ??
      provider.replace(/^google.*/, 'gemini').replace(/(?<=mistral|together)ai$/, ''),
  ];
}

/** @type {(nodes: Node[], texts: string[], packages: string[]) => object} Returns the fields of a survey that concern models. */
export function modelsOf(nodes, texts, packages) {
  const users = new Set(
    [...new Set(nodes.map(({ module }) => module))].filter(({ links }) =>
      [...links.keys()].some((path) => CLIENT.test(path) || /langchain|^ai$/.test(path)),
    ),
  );
  const near = nodes.filter(({ module }) => users.has(module));
  const addressed = near
    .filter((node) => isAddress(node) && !receiverOf(node).startsWith('axios:'))
    .filter((node) => node.key || (node.parent.operator === '=' && node.parent.left === node))
    .map((node) => providerAt(settingOf(node.key ? node.value : node.parent.right)));
  const providers = new Set([...texts, ...packages].flatMap((sign) => providerAt(sign) ?? []));
  for (const provider of addressed) if (provider) providers.add(provider);
  if (addressed.length === 0 && packages.some((name) => name.includes('openai')))
    providers.add('openai');
  // `manes new` knows the models of the large providers, and some frameworks have the provider in a model's name.
  const isPlain =
    ['anthropic', 'gemini', 'openai'].some((name) => providers.has(name)) ||
    packages.some((name) => /^(@mastra\/core|ai|langchain)$/.test(name));
  const [only] = providers.size === 1 && (addressed.length > 0 || !isPlain) ? providers : [];

  const named = nodes
    .map(modelAt)
    .filter(([name]) => name && /^(?!dall-e|whisper)\S{1,80}$/.test(name));
  /** @type {Map<string | undefined, string | undefined>} */
  const models = new Map();
  for (const [name, provider = only] of [...named.filter(([, one]) => one), ...named]) {
    const isComplete = !provider || new RegExp(`^${provider}[:/]`).test(String(name));
    if (!models.has(name)) models.set(name, isComplete ? name : `${provider}:${name}`);
  }
  const [first = ''] = models.values();
  return {
    texts: [
      ...models.values(),
      ...texts.filter((text) => MAY_NAME_MODEL.test(text) && !models.has(text)),
    ],
    // A guess must not send prompts to another provider than the program does.
    has_own_address:
      addressed.some((provider) => !first.startsWith(`${provider}:`)) ||
      near.some(({ name }) => CLOUD.test(name ?? '')),
    key_variables: near
      .filter((node) => node.key && keyOf(node) === 'apiKey' && CLIENT.test(receiverOf(node)))
      .flatMap(({ value }) => choicesOf(value).flatMap((choice) => variableOf(choice) ?? [])),
  };
}
