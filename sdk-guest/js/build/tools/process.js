// Bundles the outside modules for Node. Their packages stay in the project's `node_modules`.

import { existsSync, readFileSync, realpathSync } from 'node:fs';
import { isBuiltin } from 'node:module';
import { dirname, join, relative, resolve } from 'node:path';
import { PROJECT } from '../../outside/exports.js';
import { isNeeded, throwing } from '../program/absent.js';
import { isLibrary, packageOf, PLAIN } from '../program/packages.js';
import { BUNDLING, filesOf, SDK } from '../program/toolchain.js';
import { librariesFor } from './libraries.js';

/** @typedef {import('../program/toolchain.js').Toolchain} Toolchain */

const quote = JSON.stringify;
const FOR_NODE = {
  ...BUNDLING,
  platform: 'node',
  conditions: [],
  mainFields: ['main'],
  target: 'node20',
};

// The bundle has no file of its own, so it finds everything from the manifest's folder.
const PRELUDE = `import { createRequire as __manesRequireAt } from 'node:module';
import { fileURLToPath as __manesPath } from 'node:url';
const require = __manesRequireAt(${quote(PROJECT)}), __manesRequire = require, module = {};
const __manesMetaOf = (url) => ({ url, filename: __manesPath(url), dirname: __manesPath(new URL('.', url)).slice(0, -1) });`;

/** @type {(path: string) => string} */
const inProject = (path) => relative(realpathSync(process.env.MANES_PROJECT ?? '.'), path);

/** @type {(path: string) => string} */
const urlOf = (path) => PROJECT + inProject(path).replace(/[%#?]/g, encodeURIComponent);

/**
 * Returns what the host needs to start the process, and the project's files in it.
 *
 * @param {Toolchain} tools
 * @param {import('../survey/modules.js').Module} main
 * @param {ReturnType<typeof import('./outside.js').divide>} division
 */
export async function buildProcess(tools, main, { plan, exports, standIns }) {
  const paths = [...standIns.keys()];
  const helpers = exports.flatMap(({ kind, module }) =>
    kind === 'variable' ? Object.entries(librariesFor(module, main, 'helper')) : [],
  );
  const contents = `${paths.map((path) => `import ${quote(resolve(path))};`).join('')}
    ${exports.map(({ key, module }, index) => `import { ${key} as value${index} } from ${quote(resolve(module.path))};`).join('')}
    export const values = { ${exports.map(({ name }, index) => `${quote(name)}: value${index}`)} };
    export const helpers = { ${[...new Map(helpers)].map(([name, path]) => `${name}: () => import(${quote(path)})`)} };`;
  /** @type {Set<string>} */
  const needs = new Set();
  const code = await tools.esbuild.build({
    ...FOR_NODE,
    stdin: { contents, resolveDir: resolve(dirname(paths[0])) },
    banner: { js: PRELUDE },
    footer: { js: '//# sourceURL=outside-code' },
    define: {
      'import.meta': '__manesMeta',
      __dirname: '__manesMeta.dirname',
      __filename: '__manesMeta.filename',
    },
    plugins: [linkPackages(tools, needs)],
  });
  const runner = await tools.esbuild.build({
    ...FOR_NODE,
    absWorkingDir: SDK,
    entryPoints: ['outside/run.js'],
  });
  const files = {
    'run.mjs': runner.outputFiles[0].text,
    'code.mjs': code.outputFiles[0].text,
    'plan.json': quote(plan),
  };
  return {
    process: {
      command: ['node', '{code}/run.mjs'],
      files,
      needs: [...needs].sort(),
      dynamic: plan.dynamic,
    },
    modules: filesOf(code.metafile),
  };
}

/** @type {(path: string) => boolean} Whether Node loads it as an ES module. */
export function isModule(path) {
  if (/\.(mjs|cjs|json|node)$/.test(path) || dirname(path) === path) return path.endsWith('.mjs');
  const manifest = join(dirname(path), 'package.json');
  return existsSync(manifest)
    ? JSON.parse(readFileSync(manifest, 'utf8')).type === 'module'
    : isModule(dirname(path));
}

/** @type {(tools: Toolchain, needs: Set<string>) => import('esbuild').Plugin} */
const linkPackages = (tools, needs) => ({
  name: 'manes',
  setup(build) {
    build.onResolve({ filter: /^[@#\w]|\.node$/ }, async (wanted) => {
      const { path, kind, resolveDir, pluginData } = wanted;
      if (pluginData === PLAIN || isBuiltin(path)) return undefined;
      if (path === 'server-only') return { path, namespace: 'empty' };
      const name = packageOf(path);
      if (name === 'manes')
        return {
          errors: [
            {
              text: `${path} works only in the sandbox; move its use into a module that is not outside`,
            },
          ],
        };
      const found = await build.resolve(path, { kind, resolveDir, pluginData: PLAIN });
      if (found.errors.length > 0) {
        const text = `${path} is not installed; run: npm install ${name}`;
        return isNeeded(tools, wanted)
          ? { errors: [{ text }] }
          : { path: text, namespace: 'missing' };
      }
      if (!isLibrary(found.path) && !found.path.endsWith('.node')) return undefined;
      // A package needs its neighbours too.
      const file = inProject(found.path);
      needs.add(file.replace(/(?<=node_modules)\/.*/, '')).add(file);
      return kind !== 'require-call' && isModule(found.path)
        ? { path: urlOf(found.path), external: true }
        : { path: `${file} `, namespace: 'required' };
    });
    // Node finds only some names of CommonJS, and the bundler finds all. The space hides the file's ending from it.
    build.onLoad({ filter: /^/, namespace: 'required' }, ({ path }) => ({
      contents: `module.exports = __manesRequire(${quote(`./${path.trimEnd()}`)});`,
    }));
    build.onLoad({ filter: /^/, namespace: 'empty' }, () => ({ contents: '' }));
    build.onLoad({ filter: /^/, namespace: 'missing' }, ({ path }) => throwing(path));
    build.onLoad({ filter: /\.[cm]?[jt]sx?$/, namespace: 'file' }, ({ path }) => ({
      contents: `var __manesMeta = /* @__PURE__ */ __manesMetaOf(${quote(urlOf(path))});${readFileSync(path, 'utf8').replace(/^#!.*/, '')}`,
      loader: 'default',
    }));
  },
});
