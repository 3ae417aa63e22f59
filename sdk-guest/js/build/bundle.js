// Bundles an entry module with everything that it imports.

import { existsSync } from 'node:fs';
import { createRequire, isBuiltin } from 'node:module';
import { dirname, join, relative } from 'node:path';
import { lineTable } from './sourcemap.js';

/** Returns the code for the engine, and the interfaces that it imports from the host. */
export async function bundle(esbuild, entry) {
  const { outputFiles, metafile } = await esbuild.build({
    entryPoints: [entry],
    outfile: join(dirname(entry), 'bundle.js'),
    write: false,
    bundle: true,
    metafile: true,
    format: 'esm',
    platform: 'neutral',
    mainFields: ['module', 'main'],
    conditions: ['manes', 'module'],
    define: { 'process.env.NODE_ENV': '"production"' },
    // The engine runs no jobs of its own, so `async` becomes code that uses the promises of the
    // SDK.
    target: 'es2023',
    supported: { 'async-await': false, 'async-generator': false, 'for-await': false },
    sourcemap: 'external',
    sourcesContent: false,
    logLevel: 'warning',
    plugins: [hostImports],
  });
  const text = (ending) => outputFiles.find(({ path }) => path.endsWith(ending)).text;
  const map = JSON.parse(text('.map'));
  const lines = {
    sources: map.sources.map((path) => relative('', join(dirname(entry), path))),
    rows: lineTable(map),
  };
  const [output] = Object.values(metafile.outputs).filter(({ entryPoint }) => entryPoint);
  const imports = output.imports.filter(({ external }) => external).map(({ path }) => path);
  return {
    code: `globalThis.manesLines = ${JSON.stringify(lines)};\n${text('.js')}`,
    imports: [...new Set(imports)].sort(),
  };
}

/** Leaves the interfaces of the host to the engine, and explains missing modules. */
const hostImports = {
  name: 'manes',
  setup(build) {
    build.onResolve({ filter: /^[@\w]/ }, async ({ path, pluginData, ...options }) => {
      if (pluginData === hostImports) return undefined; // the call of `build.resolve` below
      // A component gets the interfaces for started calls only if its code uses their functions.
      if (path.startsWith('manes:calls/')) return { path, external: true, sideEffects: false };
      if (/^(?!node:)[a-z][a-z0-9-]*:/.test(path)) return { path, external: true };
      const reason = explain(path, options);
      if (!reason) return undefined;
      const found = await build.resolve(path, { ...options, pluginData: hostImports });
      return found.errors.length > 0 ? { errors: [{ text: reason }] } : found;
    });
  },
};

function explain(path, { kind, resolveDir }) {
  if (isBuiltin(path))
    return `${path} belongs to Node, which a component does not have. For HTTP requests, use manes/http.`;
  const [, id] = path.match(/^manes\/wit\/(.+)/) ?? [];
  if (id)
    return `the project has no interface ${id.replace('/', ':')}; import it with \`manes wit add FILE.wasm\``;
  // A package can try to load another one with `require`, and work without it.
  if (kind !== 'import-statement') return undefined;
  const [name] = path.match(/^(@[^/]+\/)?[^/]+/);
  const folders = createRequire(join(resolveDir, 'file.js')).resolve.paths(name);
  return folders.some((folder) => existsSync(join(folder, name)))
    ? undefined
    : `${name} is not installed; run: npm install ${name}`;
}
