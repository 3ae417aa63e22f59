// Adapts frameworks while Node loads them, as the build does for the sandbox. The installed files stay as they are.

import fs from 'node:fs';
import Module from 'node:module';
import { resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { ADAPTERS } from '../build/program/adapters.js';
import { libSqlStore } from '../build/program/patches/mastra.js';
import { answerTo } from '../program/node/readline.js';
import { hookedConnectors } from './clients.js';
import { loaded } from './layer/libraries.js';
import { noticeUnruled } from './unruled.js';
import { wrap } from './wrap.js';

const { readFileSync } = fs;

/** @type {Record<string, import('../build/program/patches/patch.js').Adapter>} */
const NATIVE = {
  // LangChain would download megabytes in each turn, although its dependency has the same tables.
  '@langchain/core/dist/utils/tiktoken': (code) =>
    code.replace(
      /\w+\s*\.fetch\(`https:\/\/tiktoken\.pages\.dev[^`]*`\)/,
      'import(`js-tiktoken/ranks/${encoding}`).then((ranks) => ({ json: () => ranks.default }))',
    ),
  // A kept history has classes that the program itself may not import.
  '@langchain/core/dist/messages/(ai|human|system|tool)': (code, path) => {
    const classes = code.match(/(?<=^(?:export )?(?:class|var) )[A-Z]\w*Message(Chunk)?\b/gm) ?? [];
    return `${code}\n__manesAdapting.loaded.set(${JSON.stringify(`classes of ${path}`)}, { ${classes} });`;
  },
  // Both variables only have a placeholder.
  '@google/genai/dist/node/index': (code) =>
    code.replace(/console\.warn\('Both GOOGLE_API_KEY[^']*'\)/, ''),
  '@mastra/libsql/dist/index': (code, path) =>
    libSqlStore(code, path).replace(
      '^:memory:/.test(config.url)',
      '$& && !__manesAdapting.isGiven(config.url)',
    ),
  // All its questions pass through this function, which would open /dev/tty.
  'readline-sync/lib/readline-sync': (code) =>
    `${code}\n_readlineSync = ({ display, displayOnly, keepWhitespace }) => {
      const line = displayOnly ? '' : __manesAdapting.answerTo(display);
      return keepWhitespace ? line : line.trim();
    };`,
  'undici/lib/core/connect': (code) =>
    `${code}\nmodule.exports = __manesAdapting.hookedConnectors(module.exports);`,
  // It would take over the dispatcher of Node's own copy, which has no hook.
  'undici/lib/global': (code) => `${code}\nsetGlobalDispatcher(new Agent());`,
};

const PATTERNS = Object.entries({ ...ADAPTERS, ...NATIVE }).map(([module, adapt]) => ({
  pattern: new RegExp(`/node_modules/${module}\\.[cm]?js$`),
  adapt,
}));

/** @type {<Source>(source: Source, path: string) => Source | string} */
function adapted(source, path) {
  noticeUnruled(path);
  const found = PATTERNS.find(({ pattern }) => pattern.test(path));
  return found ? found.adapt(String(source), path) : source;
}

/** @param {string[]} granted The folders that the host mounts. */
export function adaptLibraries(granted) {
  /** @param {string} url A database that the program was given stays a real one. */
  function isGiven(url) {
    const file = resolve(url.replace(/^file:/, ''));
    return fs.existsSync(file) || granted.some((folder) => file.startsWith(`${resolve(folder)}/`));
  }
  const frameworks = (/** @type {string} */ name) => require(`../program/frameworks/${name}.js`);
  Object.defineProperty(globalThis, '__manesAdapting', {
    value: { answerTo, frameworks, hookedConnectors, isGiven, loaded },
  });
  const { registerHooks } = /** @type {any} */ (Module);
  wrap(Module.prototype, '_compile', (real, [source, path, format]) =>
    real(registerHooks && format === 'module' ? source : adapted(source, path), path, format),
  );
  if (registerHooks) {
    return registerHooks({
      /** @type {(url: string, context: object, next: Function) => object} */
      load(url, context, next) {
        const found = next(url, context);
        if (!found.format?.startsWith('module') || !url.startsWith('file:')) return found;
        return { ...found, source: adapted(found.source, fileURLToPath(url)) };
      },
    });
  }
  // Before Node 22.15, a hook would need a second thread. But those versions read ES modules with this function.
  wrap(fs.promises, 'readFile', async (real, given) => {
    const [url] = given;
    const isModule = given.length === 1 && url instanceof URL && /\.m?js$/.test(url.pathname);
    return isModule ? Buffer.from(adapted(readFileSync(url), fileURLToPath(url))) : real(...given);
  });
}
