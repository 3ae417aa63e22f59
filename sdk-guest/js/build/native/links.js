// Replaces the user's imports of libraries by links, so that Node loads the installed files. The bundler finds
// those files, because programs for tsx, Bun and Next.js rely on its rules.

import { isBuiltin } from 'node:module';
import { relative, sep } from 'node:path';
import { isNeeded, throwing } from '../program/absent.js';
import { isLibrary, packageOf, PLAIN } from '../program/packages.js';
import { SDK } from '../program/toolchain.js';
import { isModule } from '../tools/process.js';

/** @typedef {{ sdk: Set<string>, libraries: Set<string> }} Links Paths in the SDK, and absolute paths. */

const quote = JSON.stringify;

/** @type {(path: string) => string} A path in the project is relative, because the project can move. */
export const portable = (path) =>
  path.startsWith(process.cwd() + sep) ? relative('', path) : path;

/**
 * The bundler leaves an external import at its place in the order of evaluation. An `await` there would make
 * all importers async, so it comes in only afterwards.
 *
 * @param {string} bundle
 */
export const withLoads = (bundle) =>
  bundle.replace(/^import "manes-load:(.*)";$/gm, (_, load) => decodeURIComponent(load));

/** @type {(contents: string) => { path: string, namespace: string }} A link has its code as its path. */
const link = (contents) => ({ path: `${encodeURIComponent(contents)};`, namespace: 'link' });

/** @type {(value: string) => ReturnType<typeof link>} */
const commonJs = (value) => link(`module.exports = ${value}`);

/** @type {(files: string[], isLazy: boolean) => ReturnType<typeof link>} */
function esModule(files, isLazy) {
  const load = `await __manes.load(...${quote(files)});`;
  const value = `__manes.library(${quote(files[0])})`;
  const first = isLazy ? link(load).path : `manes-load:${encodeURIComponent(load)}`;
  return link(
    `import ${quote(first)}; export * from ${quote(commonJs(value).path)}; export default ${value}.default`,
  );
}

/** @type {(tools: import('../program/toolchain.js').Toolchain, links: Links) => import('esbuild').Plugin} */
export const linkLibraries = (tools, { sdk, libraries }) => ({
  name: 'manes',
  setup(build) {
    build.onResolve({ filter: /^/, namespace: 'link' }, ({ path }) =>
      path.startsWith('manes-load:') ? { path, external: true } : { path, namespace: 'link' },
    );
    build.onResolve({ filter: /^/ }, async (wanted) => {
      const { path, kind, importer, pluginData } = wanted;
      const isPath = /^[./]/.test(path);
      if (
        pluginData === PLAIN ||
        (isPath && !isLibrary(importer) && !/node_modules|\.node$/.test(path))
      )
        return undefined;
      if (isBuiltin(path) || path.startsWith('node:'))
        return commonJs(`__manes.require(${quote(path)})`);
      if (path === 'server-only') return link('');

      const resolveDir = packageOf(path) === 'manes' ? SDK : wanted.resolveDir;
      /** @type {(how: string) => Promise<string>} */
      const find = async (how) =>
        (await build.resolve(path, { kind: how, resolveDir, pluginData: PLAIN })).path;
      const file = await find(kind);
      if (!file) {
        const text = path.startsWith('bun:')
          ? `${path} exists only in Bun, but the program runs in Node`
          : `${path} is not installed; run: npm install ${packageOf(path)}`;
        return isNeeded(tools, wanted) ? { errors: [{ text }] } : link(throwing(text).contents);
      }
      // These modules of the SDK import the user's libraries.
      if (file.startsWith(`${SDK}/frameworks/`)) return { path: file };
      if (file.startsWith(SDK + sep)) {
        sdk.add(relative(SDK, file));
        return commonJs(`__manes.sdk[${quote(relative(SDK, file))}]`);
      }
      if (!file.endsWith('.node') && !(isLibrary(file) && /\.([cm]?js|json)$/.test(file)))
        return undefined;
      libraries.add(file);
      if (kind === 'require-call' || !isModule(file))
        return commonJs(`__manes.library(${quote(portable(file))})`);
      const files = new Set([file, (await find('require-call')) || file]);
      return esModule([...files].map(portable), kind === 'dynamic-import');
    });
    build.onLoad({ filter: /^/, namespace: 'link' }, ({ path }) => ({
      contents: decodeURIComponent(path),
    }));
  },
});
