// `process.env`: the granted variables, on top of those that libraries need in the sandbox.

import { getEnvironment } from './host.js';
import { isBuilding, noteUse } from './snapshot.js';
import { isServer } from './source.js';

/** Clients refuse to start without a key. The host has the real one. */
const PLACEHOLDER = 'manes-adds-the-key';
const PROVIDERS =
  'ANTHROPIC AZURE_OPENAI CEREBRAS DEEPSEEK FIREWORKS GEMINI GROQ MISTRAL OPENAI OPENROUTER TOGETHER XAI';
const KEYS = PROVIDERS.split(' ').map((name) => `${name}_API_KEY`);

/** @type {Record<string | symbol, string | undefined>} */
const variables = {
  NODE_ENV: 'production',
  ...Object.fromEntries(KEYS.map((key) => [key, PLACEHOLDER])),
  DOTENV_CONFIG_QUIET: 'true',
  LANGCHAIN_TRACING_V2: 'false',
  LANGSMITH_TRACING: 'false',
  OPENAI_AGENTS_DISABLE_TRACING: '1',
  OTEL_SDK_DISABLED: 'true',
};

/** A library may read these in the build: they are for debugging, or the host decides in their place. */
const WITHOUT_EFFECT =
  /^(NODE_|DOTENV_|DEBUG$|(OPENAI|ANTHROPIC)_BASE_URL$|OPENAI_AGENTS_DISABLE_TRACING$)/;

let isRead = false;

/** @param {string | symbol} [name] The variable that the caller wants, unless it wants all. */
function current(name) {
  if (isBuilding()) {
    if (name === undefined) noteUse('the environment');
    else if (typeof name === 'string' && !WITHOUT_EFFECT.test(name))
      noteUse(`the variable ${name}`);
  } else if (!isRead) {
    isRead = true;
    if (isServer()) for (const key of KEYS) delete variables[key];
    Object.assign(variables, Object.fromEntries(getEnvironment()));
  }
  return variables;
}

export const env = new Proxy(variables, {
  get: (_, name) => current(name)[name],
  set: (_, name, value) => Reflect.set(current(name), name, String(value)),
  has: (_, name) => name in current(name),
  deleteProperty: (_, name) => delete current(name)[name],
  getOwnPropertyDescriptor: (_, name) => Reflect.getOwnPropertyDescriptor(current(name), name),
  ownKeys: () => Reflect.ownKeys(current()),
});
