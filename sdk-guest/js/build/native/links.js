// Replaces the user's imports of libraries by links, so that Node loads the installed files. The bundler finds
// those files, because programs for tsx, Bun and Next.js rely on its rules.

import { createHash } from 'node:crypto';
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

/** @type {Map<string, string>} The code of each link, by its path. */
const codes = new Map();

/** @type {(name: string, code: string) => { path: string, namespace: string }} The name appears in the messages of errors. */
function link(name, code) {
  const path = `${createHash('sha256').update(code).digest('hex').slice(0, 12)}/${name.replace(/\W/g, '_')}`;
  codes.set(path, code);
  return { path, namespace: 'link' };
}

/** @type {typeof link} */
const commonJs = (name, value) => link(name, `module.exports = ${value}`);

/** @type {(name: string, files: string[], isLazy: boolean) => ReturnType<typeof link>} */
function esModule(name, files, isLazy) {
  const load = `await __manes.load(...${quote(files)});`;
  const value = `__manes.library(${quote(files[0])})`;
  // Within one module, the bundler would evaluate `export *` first.
  const first = link(name, isLazy ? load : `import "manes-load:${encodeURIComponent(load)}";`);
  return link(
    name,
    `import "${first.path}"; export * from "${commonJs(name, value).path}"; export default ${value}.default`,
  );
}

/** @type {(tools: import('../program/toolchain.js').Toolchain, links: Links) => import('esbuild').Plugin} */
export const linkLibraries = (tools, { sdk, libraries }) => ({
  name: 'manes',
  setup(build) {
    const reported = new Set();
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
        return commonJs(path, `__manes.require(${quote(path)})`);
      if (path === 'server-only') return link(path, '');

      const resolveDir = packageOf(path) === 'manes' ? SDK : wanted.resolveDir;
      /** @type {(how: string) => Promise<string>} */
      const find = async (how) =>
        (await build.resolve(path, { kind: how, resolveDir, pluginData: PLAIN })).path;
      const file = await find(kind);
      if (!file) {
        const text = path.startsWith('bun:')
          ? `${path} exists only in Bun, but the program runs in Node`
          : `${path} is not installed; run: npm install ${packageOf(path)}`;
        if (reported.has(packageOf(path)) || !isNeeded(tools, wanted))
          return link(path, throwing(text).contents);
        reported.add(packageOf(path));
        return { errors: [{ text }] };
      }
      // These modules of the SDK import the user's libraries.
      if (file.startsWith(`${SDK}/frameworks/`)) return { path: file };
      if (file.startsWith(SDK + sep)) {
        sdk.add(relative(SDK, file));
        return commonJs(path, `__manes.sdk[${quote(relative(SDK, file))}]`);
      }
      if (!file.endsWith('.node') && !(isLibrary(file) && /\.([cm]?js|json)$/.test(file)))
        return undefined;
      libraries.add(file);
      if (kind === 'require-call' || !isModule(file))
        return commonJs(path, `__manes.library(${quote(portable(file))})`);
      const files = new Set([file, (await find('require-call')) || file]);
      return esModule(path, [...files].map(portable), kind === 'dynamic-import');
    });
    build.onLoad({ filter: /^/, namespace: 'link' }, ({ path }) => ({
      contents: codes.get(path),
    }));
  },
});
