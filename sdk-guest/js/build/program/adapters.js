// Connects frameworks with the host where they have no setting for it, by changing a few lines of their
// modules in the bundle. The installed files stay as they are.

import { readFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { folderOf } from './packages.js';
import { googleKey } from './patches/google.js';
import { libSqlStore, mastraStorage } from './patches/mastra.js';
import { importing, ours } from './patches/patch.js';
import { lineEnds, plainKeys, textCheckpoints } from './patches/shortcuts.js';
import { fasterStreams, privateFields } from './patches/streams.js';
import { compactRanks } from './patches/tiktoken.js';

/** @typedef {import('./patches/patch.js').Adapter} Adapter */

/** @type {Adapter} */
const graphs = (code, path) => `${code}
  ${importing(path, 'manesConstants', '../constants.js')}
  ${importing(path, 'manesSavers', '@langchain/langgraph-checkpoint')}
  ${ours('graphs.js')}.adaptGraphs(Pregel, manesConstants.Command, manesSavers);`;

/** @type {Adapter} */
const interrupts = (code) =>
  code.replace(
    /throw (?=new (\w+\.)?GraphInterrupt\()/,
    `$&${ours('graphs.js')}.noteInterrupt(), `,
  );

/**
 * For a model such as "openai:gpt-5", LangChain imports a package by a name that the bundler cannot see. The
 * two usual packages are in the snapshot, and the others are loaded when they are needed.
 *
 * @type {Adapter}
 */
function modelPackages(code, path) {
  const names = [...new Set(code.match(/(?<=package: ")[^"]+/g))];
  const usual = names.filter(
    (name) => /\/(openai|anthropic)$/.test(name) && folderOf(name, dirname(path)),
  );
  const load = path.endsWith('.cjs') ? 'require' : 'import';
  const table = `({ ${names.map((name) => `'${name}': () => ${load}('${name}')`).join(', ')} })`;
  return `${code.replace('import(config.package)', `${table}[config.package]()`)}
    ${usual.map((name, index) => importing(path, `manesModels${index}`, name)).join('\n')}`;
}

/** @type {Adapter} LangChain would repeat for over a minute what the host has denied or has given up on. */
const retries = (code) =>
  code.replace(
    /const defaultFailedAttemptHandler = \(error\) => \{/,
    `$& if (${ours('retries.js')}.isFinal(error)) throw error;`,
  );

/** @type {Adapter} LangChain would download megabytes to count tokens. Without them, it estimates. */
const tokenTables = (code) =>
  code.replace(
    /\w+\s*\.fetch\(`https:\/\/tiktoken\.pages\.dev[^`]*`\)/,
    "Promise.reject(new Error('the sandbox has no tables of tiktoken'))",
  );

/** @type {Adapter} */
function gateway(code, path) {
  const replace = `${code}\n${ours('gateway.js')}.replaceGateway`;
  if (!folderOf('@ai-sdk/openai', dirname(path))) return `${replace}();`;
  return /^export /m.test(code)
    ? `${replace}(manesOpenAi.openai);\nimport * as manesOpenAi from '@ai-sdk/openai';`
    : `${replace}(require('@ai-sdk/openai').openai);`;
}

/**
 * The tool runner would keep the conversation at Anthropic, where the host can neither record nor translate it.
 *
 * @type {Adapter}
 */
const messageThreads = (code) =>
  code.replace('_supportsMessageThreads = true', '_supportsMessageThreads = false');

/** @type {Adapter} */
const azureKey = (code) =>
  code.replace(
    /(?<=(\w+)\?\.azureOpenAIApiKey \?\?\s+)(\(0, \w+\.)?getEnvironmentVariable\)?\("AZURE_OPENAI_API_KEY"\)/g,
    (_, fields) => `${ours('azure.js')}.azureKey(${fields})`,
  );

/** @type {Adapter} */
const requestScope = (code) =>
  code.replace(
    /throw (?=.*callingExpression.*was called outside a request scope)/g,
    `throw ${ours('next.js')}.missingScope(callingExpression); `,
  );

/** @type {Adapter} A program can bring another version of the polyfill than the toolchain's. */
const streams = (code, path) =>
  (code.includes('polyfill v4.5.1\n') ? fasterStreams : privateFields)(code, path);

/** The adapters by patterns for the paths of their modules, without the ending. */
export const ADAPTERS = {
  '@anthropic-ai/sdk/client': messageThreads,
  '@langchain/core/dist/utils/async_caller': retries,
  '@langchain/langgraph/dist/interrupt': interrupts,
  '@langchain/langgraph/dist/pregel/index': graphs,
  '@langchain/openai/dist/(chat_models|embeddings|legacy|llms)': azureKey,
  '@mastra/core/dist/[^/]+': mastraStorage,
  '@mastra/libsql/dist/index': libSqlStore,
  'ai/dist/index': gateway,
  'langchain/dist/(chat_models|embeddings|llms)/openai(-chat)?': azureKey,
  'next/dist/.*/(request|work-unit)-async-storage.external': requestScope,
};

/** A native program does not need these. */
const FOR_THE_SANDBOX = {
  '@google/genai/dist/web/index': googleKey,
  '@langchain/core/dist/load/map_keys': plainKeys,
  '@langchain/core/dist/utils/tiktoken': tokenTables,
  '@langchain/langgraph-checkpoint/dist/serde/jsonplus': textCheckpoints,
  'js-tiktoken/dist/[^/]+': compactRanks,
  'langchain/dist/chat_models/universal': modelPackages,
  'openai/core/streaming': lineEnds,
  'web-streams-polyfill/dist/polyfill': streams,
};

/** @type {import('esbuild').Plugin} */
export const adapters = {
  name: 'manes',
  setup(build) {
    for (const [module, adapt] of Object.entries({ ...ADAPTERS, ...FOR_THE_SANDBOX })) {
      const filter = new RegExp(`/node_modules/${module}\\.[cm]?js$`);
      build.onLoad({ filter }, ({ path }) => ({
        contents: adapt(readFileSync(path, 'utf8'), path),
      }));
    }
  },
};
