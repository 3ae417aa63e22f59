// `process.env`: the granted variables, on top of those that libraries need in the sandbox.

import { warnOnce } from './activation.js';
import { DEFAULTS, KEYS, PREFERRED } from './defaults.js';
import { getEnvironment } from './host.js';
import { isBuilding, noteUse } from './snapshot.js';
import { HOME, isServer, program } from './source.js';

/** @type {Record<string | symbol, string | undefined>} */
const variables = { ...DEFAULTS };

/** A library may read these in the build: they are for debugging, or the host decides in their place. */
const WITHOUT_EFFECT =
  /^(NODE_|DOTENV_|DEBUG$|(OPENAI|ANTHROPIC)_BASE_URL$|OPENAI_AGENTS_DISABLE_TRACING$)/;

/** So may it read these, which few programs set. Loading a library in each activation can take seconds. */
const RARELY_SET =
  /^(LANG(CHAIN|SMITH)_SANDBOX_|MASTRA_|NEXT_PRIVATE_|(CI|COLORTERM|DEBUG_TAGS|FORCE_COLOR|NO_COLOR|OM_DEBUG|OSTYPE|TERM)$)/;
/** @type {Set<string>} */
const takenForUnset = new Set();

/** Tracing is off, so nobody misses these. */
const OF_TRACING = /^(LANGCHAIN|LANGSMITH)_/;

const CREDENTIAL = /SECRET|CREDENTIAL|PASSW|(KEYS?|TOKEN)(_|\d|$)|(^|_)(AUTH|DSN|PASS|PAT|PWD)$/i;

let isRead = false;

/** @param {string | symbol} [name] The variable that the caller wants, unless it wants all. */
function current(name) {
  if (isBuilding()) {
    if (name === undefined) noteUse('the environment');
    else if (typeof name === 'string' && RARELY_SET.test(name)) takenForUnset.add(name);
    else if (typeof name === 'string' && !WITHOUT_EFFECT.test(name))
      noteUse(`the variable ${name}`);
  } else if (!isRead) {
    isRead = true;
    if (isServer()) for (const key of KEYS) delete variables[key];
    else variables.HOME = HOME;
    // Node leaves it unset, and programs choose their storage or their server by it.
    if (program.isNative) delete variables.NODE_ENV;
    const granted = Object.fromEntries(getEnvironment());
    for (const [first, second] of PREFERRED) if (second in granted) delete variables[first];
    Object.assign(variables, granted);
    for (const late of takenForUnset) {
      if (late in granted)
        warnOnce(`a library has looked for ${late} in the build, and may not see its value`);
    }
  }
  return variables;
}

/** @param {string | symbol} name */
function read(name) {
  const value = current(name)[name];
  if (typeof name !== 'string') return value;
  if (
    value === undefined &&
    program.dotenv.includes(name) &&
    !WITHOUT_EFFECT.test(name) &&
    !OF_TRACING.test(name)
  ) {
    const remedy = CREDENTIAL.test(name)
      ? `if it needs this credential, grant it a \`[secret.NAME]\` with \`env = "${name}"\``
      : "add it to `env` in the agent's section with " +
        '`env_file = ".env"`, or make it a secret if it is a credential';
    warnOnce(`the program reads ${name}, but does not see .env; ${remedy}`);
  }
  return value;
}

export const env = new Proxy(variables, {
  get: (_, name) => read(name),
  set: (_, name, value) => Reflect.set(current(name), name, String(value)),
  has: (_, name) => name in current(name),
  deleteProperty: (_, name) => delete current(name)[name],
  getOwnPropertyDescriptor: (_, name) => Reflect.getOwnPropertyDescriptor(current(name), name),
  ownKeys: () => Reflect.ownKeys(current()),
});
