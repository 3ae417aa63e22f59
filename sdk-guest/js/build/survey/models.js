// Finds the models that a program names, and the providers at which it asks them.

import { existsSync, readFileSync, statSync } from 'node:fs';
import { fieldOf, originOf, valueOf } from './names.js';
import { around, dotted, isCall, isMember, keyOf, textOf } from './syntax.js';

/** @typedef {import('./syntax.js').Node} Node */
/** @typedef {{ name: string, provider?: string }} Model It has a provider if the code that names it shows one. */

/** Names of models have a digit, a slash or a hyphen, which sets them apart from most other words. */
const MAY_NAME_MODEL = /^(?=.*[\d/-])(?!https?:|openai\/resources)[a-z][\w.:/@-]{1,99}$/i;
/** The client of a provider, whose name is in the group. */
const PROVIDER =
  /^@(?:ai-sdk|langchain|openrouter)\/(anthropic|cerebras|deepseek|fireworks|google(?:-genai)?|groq|mistral(?:ai)?|ollama|openai|together(?:ai)?|xai):/;
/** Matches the import or the origin of any client. */
const CLIENT = /openai|anthropic|ai-sdk|genai|generative-ai|groq|mistral|ollama|langchain\S*:Chat/;
/** The clients of Azure and Bedrock, which ask the user's own account without naming an address. */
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

/** @type {(sign?: string) => string | undefined} Returns the provider that has this address or package. */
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

/** @type {(choices: Node[]) => string[]} Returns the `NAME` of each `env.NAME`. */
const variablesAmong = (choices) =>
  choices.flatMap((choice) => dotted(choice).match(/\benv\.(\w+)$/)?.[1] ?? []);

/** @type {(file: string, name: string) => string | undefined} Returns the value of a variable in a file like `.env`. */
function listedIn(file, name) {
  const text = existsSync(file) && statSync(file).isFile() ? readFileSync(file, 'utf8') : '';
  return text.match(new RegExp(`^(?:export +)?${name} *= *["']?([^\\s"'#]+)`, 'm'))?.[1];
}

/** @type {(node: Node) => string | undefined} Returns the text that the program would have on this machine. */
function settingOf(node) {
  const choices = choicesOf(node);
  const names = variablesAmong(choices);
  return [
    ...names.map((name) => process.env[name] ?? listedIn('.env', name)),
    ...choices.map(textOf),
    ...names.map((name) => listedIn('.env.example', name)),
  ].find(Boolean);
}

/** @type {(node: Node) => boolean} Whether it is `baseURL: ...` or `client.baseURL`, and not `const { baseURL } = ...`. */
const isAddress = (node) =>
  /^base(URL|Path)$/i.test(keyOf(node) ?? '') && node.parent.type !== 'ObjectPattern';

/** @type {(node: Node) => string} Returns the origin of the function that gets this option. */
const receiverOf = (node) => originOf(around(node).find(isCall)?.callee);

/** @type {(options: Node) => string | undefined} Returns the provider at the address in these options. */
function providerIn(options) {
  // LangChain has the options of OpenAI's client in `configuration`.
  const { properties = [] } = valueOf(fieldOf(options, 'configuration')) ?? options ?? {};
  return providerAt(settingOf(properties.find(isAddress)?.value));
}

/** @type {(origin: string) => string | undefined} Returns the provider for which a client's package is made. */
function providerOfClient(origin) {
  const [, name] = origin.match(PROVIDER) ?? origin.match(/^@(openrouter)\//) ?? [];
  if (name?.startsWith('google')) return 'gemini';
  if (name === 'mistralai') return 'mistral';
  return name === 'togetherai' ? 'together' : name;
}

/** @type {(node: Node) => string | undefined} Returns the `a` of `a: b`, `const a = b`, `this.a = b` or `a ?? b`. */
const labelOf = (node) => keyOf(node.left ?? node) ?? (node.id ?? node.left)?.name;

/** @type {(node: Node) => Model | undefined} Reads `model: 'x'` or `MODEL = 'x'`. An address may stand beside it. */
function modelInSetting(node) {
  if (!/model(_?(name|id))?$/i.test(labelOf(node) ?? '')) return undefined;
  const name = settingOf(node.init ?? node.value ?? node.right);
  if (!name || !MAY_NAME_MODEL.test(name)) return undefined;
  return { name, provider: providerIn(node.parent) };
}

/** @type {(call: Node) => Model | undefined} Reads `openai('x')`, `openai.chat('x')` or `new ChatOpenAI({ model })`. */
function modelInCall({ callee, arguments: [first] }) {
  // The client is imported, or is made by a call such as `createOpenAI({ baseURL })`.
  const client = valueOf(isMember(callee) ? callee.object : callee);
  const usual = providerOfClient(originOf(isCall(client) ? client.callee : client));
  const takesPrompt = /^(invoke|stream|embedQuery)$/.test(keyOf(callee) ?? '');
  if (!usual || takesPrompt) return undefined;
  const given = valueOf(first);
  const name = settingOf(fieldOf(given, 'model') ?? fieldOf(given, 'modelName') ?? given);
  // An address counts more than the package, because many providers accept the client of OpenAI.
  const provider = providerIn(given) ?? providerIn(valueOf(client.arguments?.[0])) ?? usual;
  return name ? { name, provider } : undefined;
}

/** @type {(nodes: Node[]) => Model[]} Leaves out sentences, and the models for images and speech. */
const modelsIn = (nodes) =>
  nodes
    .flatMap((node) => (isCall(node) ? modelInCall(node) : modelInSetting(node)) ?? [])
    .filter(({ name }) => /^(?!dall-e|whisper)\S{1,80}$/.test(name));

/** @type {(nodes: Node[]) => Node[]} In a module without a client, `baseURL` and `apiKey` belong to other services. */
function nearClients(nodes) {
  /** @type {(path: string) => boolean} */
  const isClient = (path) => CLIENT.test(path) || /langchain|^ai$/.test(path);
  const modules = [...new Set(nodes.map(({ module }) => module))];
  const users = new Set(modules.filter(({ links }) => [...links.keys()].some(isClient)));
  return nodes.filter(({ module }) => users.has(module));
}

/** @type {(node: Node) => boolean} */
const isAssigned = (node) => node.parent.operator === '=' && node.parent.left === node;

/** @type {(near: Node[]) => Array<string | undefined>} Has an item for each address, `undefined` for an unknown one. */
const providersAtAddresses = (near) =>
  near
    .filter((node) => isAddress(node) && !receiverOf(node).startsWith('axios:'))
    .filter((node) => node.key || isAssigned(node))
    .map((node) => providerAt(settingOf(node.key ? node.value : node.parent.right)));

/**
 * Returns the provider of the models whose code shows none. There is one only if all signs point to it.
 *
 * @param {Array<string | undefined>} addressed The result of `providersAtAddresses`.
 * @param {string[]} texts
 * @param {string[]} packages
 */
function defaultProvider(addressed, texts, packages) {
  const signs = [...addressed, ...[...texts, ...packages].map((sign) => providerAt(sign))];
  const hasAddress = addressed.length > 0;
  // Many providers accept the client of OpenAI, so it is a sign only if it gets no address.
  if (!hasAddress && packages.some((name) => name.includes('openai'))) signs.push('openai');
  const [provider, another] = new Set(signs.filter(Boolean));
  if (!provider || another) return undefined;
  return hasAddress || !namesSuffice(provider, packages) ? provider : undefined;
}

/**
 * `manes new` knows the models of the large providers, and some frameworks have the provider in a model's name.
 *
 * @type {(provider: string, packages: string[]) => boolean}
 */
const namesSuffice = (provider, packages) =>
  ['anthropic', 'gemini', 'openai'].includes(provider) ||
  packages.some((name) => /^(@mastra\/core|ai|langchain)$/.test(name));

/** @type {(name: string, provider?: string) => string} Returns `provider:name`, unless the name begins with it. */
function fullName(name, provider) {
  if (!provider || name.startsWith(`${provider}:`) || name.startsWith(`${provider}/`)) return name;
  return `${provider}:${name}`;
}

/** @type {(models: Model[], fallback?: string) => Map<string, string>} Has each name once, the likeliest default first. */
function fullNamesOf(models, fallback) {
  const withProvider = models.filter(({ provider }) => provider);
  const others = models.filter(({ provider }) => !provider);
  const fullNames = new Map();
  for (const { name, provider } of [...withProvider, ...others])
    if (!fullNames.has(name)) fullNames.set(name, fullName(name, provider ?? fallback));
  return fullNames;
}

/**
 * A guess must not send prompts to another provider than the program does. So the guess is unsafe if any address is
 * unknown or belongs to another provider than the default model, or if the program asks a cloud.
 *
 * @type {(near: Node[], addressed: Array<string | undefined>, defaultModel: string) => boolean}
 */
const hasOwnAddress = (near, addressed, defaultModel) =>
  addressed.some((provider) => !defaultModel.startsWith(`${provider}:`)) ||
  near.some(({ name }) => CLOUD.test(name ?? ''));

/** @type {(near: Node[]) => string[]} Returns the variables from which a client gets its `apiKey`. */
const keyVariablesIn = (near) =>
  near
    .filter((node) => node.key && keyOf(node) === 'apiKey' && CLIENT.test(receiverOf(node)))
    .flatMap(({ value }) => variablesAmong(choicesOf(value)));

/** @type {(nodes: Node[], texts: string[], packages: string[]) => object} Returns the fields of a survey that concern models. */
export function modelsOf(nodes, texts, packages) {
  const near = nearClients(nodes);
  const addressed = providersAtAddresses(near);
  const fullNames = fullNamesOf(modelsIn(nodes), defaultProvider(addressed, texts, packages));
  const [defaultModel = ''] = fullNames.values();
  const otherTexts = texts.filter((text) => MAY_NAME_MODEL.test(text) && !fullNames.has(text));
  return {
    texts: [...fullNames.values(), ...otherTexts],
    has_own_address: hasOwnAddress(near, addressed, defaultModel),
    key_variables: keyVariablesIn(near),
  };
}
