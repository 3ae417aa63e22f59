// Bundles the binding with the layer for programs, and leaves out the layer's imitation of Node.

// oxlint-disable-next-line triple-slash-reference -- Only the toolchain has the package esbuild.
/// <reference path="../modules.d.ts" />

import { readFileSync } from 'node:fs';
import { basename, join, relative, resolve } from 'node:path';
import { SDK } from '../program/toolchain.js';

/** @type {Record<string, string>} The modules in `native` that the rest of the SDK gets in place of its own. */
const REPLACED = {
  '#calls': 'layer/calls.js',
  '#host': 'layer/context.js',
  '#loop': 'requests.js',
  'build/program/patches/patch.js': 'layer/patch.js',
  'program/host.js': 'layer/host.js',
  'program/jobs.js': 'layer/jobs.js',
  'program/libraries.js': 'layer/libraries.js',
  'program/loop.js': 'requests.js',
  'program/node/process.js': 'layer/process.js',
  'program/own/requests.js': 'layer/outside.js',
  'program/source.js': 'layer/source.js',
  'program/web/messages.js': 'layer/messages.js',
};

/** @type {import('esbuild').Plugin} */
const replacing = {
  name: 'manes',
  setup(build) {
    build.onResolve({ filter: /^[.#]/ }, ({ path, resolveDir, importer }) => {
      const name = REPLACED[path] ?? REPLACED[relative(SDK, resolve(resolveDir, path))];
      const file = name && join(SDK, 'native', name);
      return file && file !== importer ? { path: file } : undefined;
    });
    // `imported` gets the name of the interface in place of the host's function.
    build.onLoad({ filter: /\.component\.js$/ }, ({ path }) => ({
      contents: readFileSync(path, 'utf8')
        .replace(/, importedClass|^import \* as host .*/gm, '')
        .replace(/host\.\w+(?=\);$)/gm, `'${basename(path, '.component.js')}'`),
    }));
  },
};

/**
 * @param {import('../program/toolchain.js').Toolchain} tools
 * @param {string[]} modules The paths in the SDK that the program imports.
 * @returns {Promise<string>}
 */
export async function bundleBinding({ esbuild }, modules) {
  const contents = `import { serve } from './native/index.js';
    ${modules.map((path, index) => `import * as module${index} from './${path}';`).join('')}
    serve({ ${modules.map((path, index) => `'${path}': module${index}`)} });`;
  const { outputFiles } = await esbuild.build({
    absWorkingDir: SDK,
    stdin: { contents, resolveDir: SDK },
    bundle: true,
    write: false,
    platform: 'node',
    target: 'node20',
    conditions: ['manes-program', 'manes'],
    tsconfigRaw: { compilerOptions: { alwaysStrict: true } },
    define: { 'import.meta.url': '"file:///"' },
    inject: ['./native/web.js'],
    plugins: [replacing],
    logLevel: 'silent',
  });
  return outputFiles[0].text;
}
