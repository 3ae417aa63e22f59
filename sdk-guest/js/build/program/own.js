// Bundles the user's own modules, and finds the libraries that they import. In the bundle, `__manes` is
// the object that `program/source.js` passes to it.

import { readFileSync } from 'node:fs';
import { isBuiltin } from 'node:module';
import { relative } from 'node:path';
import { isExpression } from '../../program/naming.js';
import { withRules } from '../tools/rules.js';
import { isNeeded, throwing } from './absent.js';
import { findBuiltin } from './builtins.js';
import { endingFor } from './expression.js';
import { withOwnHelpers } from './helpers.js';
import { withLines } from './lines.js';
import { failsOnUse, findModule, isLibrary, PLAIN } from './packages.js';
import { firstParameter } from './parameter.js';
import { BUNDLING, filesOf, LOWERING } from './toolchain.js';
import { withNotedVariables } from './variables.js';

/** @typedef {import('./toolchain.js').Library} Library */
/** @typedef {import('./toolchain.js').Toolchain} Toolchain */
/** @typedef {import('../tools/index.js').OwnTools} OwnTools */

const quote = JSON.stringify;

/**
 * @param {Toolchain} tools
 * @param {string} main The absolute path of the source.
 * @param {string} name The manifest's `function`.
 * @param {OwnTools} ownTools
 */
export async function bundleOwnCode(tools, main, name, ownTools) {
  /** @type {Map<string, Library>} */
  const libraries = new Map();
  const { entry, ending } = await accessTo(tools, main, name);
  const { outputFiles, metafile } = await tools.esbuild.build({
    ...BUNDLING,
    stdin: { contents: entry, resolveDir: process.cwd() },
    // TypeScript files with exports also ask whether `require.main === module`.
    banner: { js: '(async function (__manes, module) { "use strict";' },
    footer: { js: '})' },
    define: {
      'import.meta': '__manesMeta',
      __dirname: '__manesMeta.dirname',
      __filename: '__manesMeta.filename',
      'require.main': '__manesMain',
      // The bundler would otherwise put in a constant.
      'process.env.NODE_ENV': 'process.env.NODE_ENV',
    },
    sourcemap: 'inline',
    plugins: [linkLibraries(libraries, tools), ownFiles(tools, main, ending, ownTools)],
  });
  const { code, map } = await tools.esbuild.transform(outputFiles[0].text, {
    ...LOWERING,
    sourcemap: true,
  });
  const sorted = [...libraries.values()].sort((one, other) => (one.key < other.key ? -1 : 1));
  return {
    ...withLines(withOwnHelpers(code), JSON.parse(map)),
    libraries: sorted,
    modules: filesOf(metafile),
    parameter: firstParameter(outputFiles[0].text, name),
  };
}

/** @type {(tools: Toolchain, modules: string[]) => Promise<Record<string, string>>} Returns their code by their paths. */
export async function withoutComments({ esbuild }, modules) {
  const options = {
    loader: 'default',
    minifyWhitespace: true,
    legalComments: 'none',
    charset: 'utf8',
  };
  const entries = modules
    .filter((path) => /\.([cm]?[jt]sx?|json)$/.test(path))
    .map(async (path) => {
      const { code } = await esbuild.transform(readFileSync(path), {
        ...options,
        sourcefile: path,
      });
      return [path, code];
    });
  return Object.fromEntries(await Promise.all(entries));
}

/**
 * Returns the entry module, and a line for the end of the source. One of them hands over the function.
 *
 * @param {Toolchain} tools
 * @param {string} main
 * @param {string} wanted The manifest's `function`.
 * @param {object} [options] For the bundler.
 */
export async function accessTo(tools, main, wanted, options = BUNDLING) {
  const { esbuild, isServer } = tools;
  const name = wanted.replace(/[.(].*/, '');
  const run = `import ${quote(main)};`;
  if (isServer) return { entry: run, ending: '' };
  if (name === '__main__')
    return { entry: `import * as all from ${quote(main)}; __manes.entry = all;`, ending: '' };
  const imported = {
    entry: `import { ${name} as entry } from ${quote(main)}; __manes.entry = entry;`,
    ending: '',
  };
  const { metafile } = await esbuild.build({
    ...options,
    entryPoints: [main],
    packages: 'external',
  });
  const [{ exports, entryPoint }] = Object.values(metafile.outputs);
  if (isExpression(wanted))
    return { entry: run, ending: await endingFor(tools, main, wanted, exports) };
  if (exports.includes(name)) return imported;

  const isCommonJs = metafile.inputs[entryPoint].format === 'cjs';
  if (/^[\p{ID_Continue}$]+$/u.test(name)) {
    // Only a name that is declared at the top level can be exported.
    const { code } = await esbuild.transform(readFileSync(main), {
      loader: 'default',
      sourcefile: main,
    });
    const isDeclared = await esbuild.transform(`${code}export { ${name} };`).catch(() => false);
    if (isDeclared) return { entry: run, ending: `\n;__manes.entry = ${name};` };
    // The exports of CommonJS are known only when it runs.
    if (isCommonJs && code.includes(name)) return imported;
  }
  const choice =
    exports.length > 0 && !isCommonJs
      ? `one of its exports (${exports.join(', ')})`
      : 'one of its functions';
  throw new Error(
    `${relative('', main)} has no function \`${name}\`; set \`function\` to ${choice}, or to "__main__" for a script`,
  );
}

/** @type {(tools: Toolchain, main: string, ending: string, ownTools: OwnTools, prepare?: (path: string, text: string) => string) => import('esbuild').Plugin} Gives each file its own `import.meta`. */
export const ownFiles = (tools, main, ending, { standIns, forGuest }, prepare) => ({
  name: 'manes',
  setup(build) {
    build.onLoad({ filter: /\.[cm]?[jt]sx?$/, namespace: 'file' }, ({ path }) => {
      const standIn = standIns.get(relative('', path));
      if (standIn) return { contents: standIn };
      let text = readFileSync(path, 'utf8').replace(/^#!.*/, '');
      if (!tools.isServer) text = withNotedVariables(tools, relative('', path), text);
      if (forGuest.rules.length > 0) text = withRules(tools, path, text, forGuest.functions);
      if (prepare) text = prepare(path, text);
      // The additions share the first line, so that all lines keep their numbers.
      let start = '';
      if (/import\.meta|__dirname|__filename|require\.main|__manesMeta/.test(text)) {
        start = `var __manesMeta = __manes.meta(${quote(relative('', path))});`;
      }
      if (text.includes('require.main'))
        start += 'var __manesMain = __manesMeta.main ? module : undefined;';
      return { contents: start + text + (path === main ? ending : ''), loader: 'default' };
    });
  },
});

/** @type {(libraries: Map<string, Library>, tools: Toolchain) => import('esbuild').Plugin} Replaces each library by a link to it. */
const linkLibraries = (libraries, tools) => ({
  name: 'manes',
  setup(build) {
    build.onResolve({ filter: /^/, namespace: 'imported' }, ({ path, importer }) =>
      path === 'itself'
        ? { path: importer, namespace: 'imported' }
        : { path, namespace: 'required' },
    );
    build.onResolve({ filter: /^[@#\w]/ }, async (wanted) => {
      if (wanted.pluginData === PLAIN) return undefined;
      /** @type {Awaited<ReturnType<typeof findModule>>} */
      const { file, problem, isMissing } = isBuiltin(wanted.path)
        ? findBuiltin(wanted.path, tools.isServer)
        : await findModule(build, wanted, tools.isServer);
      if (problem && !file) return withoutPackage(tools, wanted, problem, isMissing);
      if (problem) console.log(failsOnUse(problem, !tools.isServer));
      if (!file || !isLibrary(file)) return undefined;
      const isRequired = wanted.kind === 'require-call';
      const namespace = isRequired ? 'required' : 'imported';
      // The bundler would take a key that ends in `.mjs` for a module without `module.exports`.
      const key = `${relative('', file)} (${namespace})`;
      libraries.set(key, { key, name: wanted.path, path: file, isRequired });
      return { path: key, namespace };
    });
    build.onLoad({ filter: /^/, namespace: 'required' }, ({ path }) => ({
      contents: `module.exports = __manes.loaded.get(${quote(path)});`,
    }));
    build.onLoad({ filter: /^/, namespace: 'imported' }, ({ path }) => ({
      contents: `export * from ${quote(path)};
        import * as names from 'itself';
        __manes.linkNames(names, __manes.loaded.get(${quote(path)}));
        const main = __manes.loaded.get(${quote(path)}).default;
        export default (main?.__esModule && main.default) || main;`,
    }));
    build.onLoad({ filter: /^/, namespace: 'placeholder' }, ({ path }) => ({
      contents: `module.exports = __manes.placeholder(${quote(path)});`,
    }));
    build.onLoad({ filter: /^/, namespace: 'impossible' }, ({ path }) => throwing(path));
  },
});

/**
 * Only a package without which Node could not start the program either fails the build.
 *
 * @param {Toolchain} tools
 * @param {import('esbuild').OnResolveArgs} wanted
 * @param {string} problem
 * @param {boolean} [isMissing]
 */
function withoutPackage(tools, wanted, problem, isMissing) {
  const isAlwaysLoaded = isNeeded(tools, wanted);
  if (isAlwaysLoaded && (isMissing || tools.isServer)) return { errors: [{ text: problem }] };
  console.log(failsOnUse(problem, !tools.isServer && !isMissing));
  return { path: problem, namespace: isAlwaysLoaded ? 'placeholder' : 'impossible' };
}
