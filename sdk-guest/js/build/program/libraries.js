// Bundles the libraries of a program with the runtime of the SDK.

import { isBuiltin } from 'node:module';
import { basename, sep } from 'node:path';
import { readsLastMatch } from '../../program/matches.js';
import { bundleAroundErrors, isNeeded, placeholder, throwing } from './absent.js';
import { adapters } from './adapters.js';
import { builtinText, RUNTIME } from './builtins.js';
import { withOwnHelpers } from './helpers.js';
import { findModule, PLAIN } from './packages.js';
import { BUNDLING, LOWERING } from './toolchain.js';

/** @typedef {import('./toolchain.js').Library} Library */

const quote = JSON.stringify;

/**
 * Returns the code, the interfaces that it imports, and the files that it was made of. The code expects
 * `globalThis.manesSkipped`: the libraries that the build must not load, by their keys.
 *
 * @param {import('./toolchain.js').Toolchain} tools
 * @param {Library[]} libraries
 * @returns {Promise<{ code: string, imports: string[], inputs: string[] }>}
 */
export async function bundleLibraries(tools, libraries) {
  const { esbuild, isServer } = tools;
  const contents = entryText(libraries, isServer);
  const { outputFiles, metafile } = await bundleAroundErrors(tools, {
    ...BUNDLING,
    conditions: [...BUNDLING.conditions, ...(isServer ? ['manes-server'] : [])],
    stdin: { contents, resolveDir: RUNTIME, sourcefile: 'entry.mjs' },
    define: {
      'process.env.NODE_ENV': '"production"',
      'Intl.Segmenter': 'globalThis.manesSegmenter',
      'import.meta.url': '"file:///app/node_modules/library.js"',
      __dirname: '"/app/node_modules"',
      __filename: '"/app/node_modules/library.js"',
    },
    plugins: [modules(tools), adapters],
  });
  // The engine keeps the text of each function.
  const shorter = {
    format: 'esm',
    minifyWhitespace: true,
    minifyIdentifiers: true,
    lineLimit: 500,
  };
  const lowered = await esbuild.transform(withVersion(withEngineGenerators(outputFiles[0].text)), LOWERING);
  const { code } = await esbuild.transform(withOwnHelpers(lowered.code), {
    ...LOWERING,
    // Otherwise each `yield*` would be rewritten again.
    supported: {},
    ...shorter,
    banner: readsLastMatch(outputFiles[0].text.replace(/^\s*(\/?\*|\/\/).*/gm, ''))
      ? 'globalThis.manesReadsLastMatch = true;'
      : '',
  });
  /** @type {Array<{ imports: Array<{ path: string }> }>} */
  const [{ imports }] = Object.values(metafile.outputs);
  return { code, imports: imports.map(({ path }) => path), inputs: Object.keys(metafile.inputs) };
}

/**
 * Packages get at the prototype of async iterators through an empty generator, so the second pass must not
 * rewrite that one.
 *
 * @param {string} code
 */
const withEngineGenerators = (code) =>
  code.replace(/async function\* ?\(\) \{\n\s*\}/g, '(0, eval)("(async function* () {})")');

/**
 * Without `process.versions.node`, packages choose their code for the web. Those that parse it without asking get one.
 *
 * @param {string} code
 */
const withVersion = (code) =>
  code.replace(/(?<![\w$.'"`])process\d*\.versions\.node(?=\.split\("\."\))/g, '"22.0.0"');

/** @type {(libraries: Library[], isServer: boolean) => string} */
function entryText(libraries, isServer) {
  const items = libraries.map(({ key, name, path, isRequired }) => {
    const load = `async () => ${isRequired ? 'require' : 'import'}(${quote(path)})`;
    return `{ key: ${quote(key)}, name: ${quote(name)}, ...manesSkipped[${quote(key)}], load: ${load} }`;
  });
  if (isServer) {
    return `import { exportServer } from './server/index.js';
      export const { capability, toolbox, program } = exportServer([${items.join(', ')}]);`;
  }
  return `import { exportProgram } from './index.js';
    export const { handler, program, start } = exportProgram([${items.join(', ')}]);`;
}

/**
 * A package that cannot work becomes a placeholder. If it is optional or is not installed, it throws when it is loaded.
 *
 * @type {(tools: import('./toolchain.js').Toolchain) => import('esbuild').Plugin}
 */
const modules = (tools) => ({
  name: 'manes',
  setup(build) {
    const { folder: toolchain, isServer } = tools;
    build.onResolve({ filter: /^(manes|wasi):/ }, ({ path }) => ({
      path,
      external: true,
      sideEffects: false,
    }));
    // readable-stream would bring its own `process`.
    build.onResolve({ filter: /^process\/$/ }, () => ({ path: 'process', namespace: 'node' }));
    build.onResolve({ filter: /^[@\w]/ }, async (request) => {
      const { path, kind, resolveDir, pluginData } = request;
      if (pluginData === PLAIN) return undefined;
      if (isBuiltin(path)) return { path: path.replace(/^node:/, ''), namespace: 'node' };
      const isPolyfill = (resolveDir + sep).startsWith(RUNTIME + sep);
      const wanted = { path, kind, resolveDir: isPolyfill ? toolchain : resolveDir };
      const { file, problem, isMissing } = await findModule(build, wanted, isServer);
      if (problem && isPolyfill)
        return { errors: [{ text: `the toolchain lacks ${path}; remove ${toolchain}` }] };
      if (problem) {
        const waits = !isMissing && !isServer && isNeeded(tools, request);
        return { path: problem, namespace: waits ? 'placeholder' : 'impossible' };
      }
      return file ? { path: file } : undefined;
    });
    build.onLoad({ filter: /^/, namespace: 'node' }, ({ path }) => ({
      contents: builtinText(path, isServer),
      resolveDir: RUNTIME,
    }));
    build.onLoad({ filter: /^/, namespace: 'placeholder' }, ({ path }) => placeholder(path));
    build.onLoad({ filter: /^/, namespace: 'impossible' }, ({ path }) => throwing(path));
    build.onLoad({ filter: /\.(node|wasm)$/ }, ({ path }) =>
      throwing(`the sandbox cannot run ${basename(path)}. Use a package in plain JavaScript`),
    );
  },
});
