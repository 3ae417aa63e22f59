// The user's own code, which runs as one script in the copy of the project.

import { existsSync } from 'node:fs';
import Module, { createRequire } from 'node:module';
import { dirname, join, relative } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { runInThisContext } from 'node:vm';
import { placeholder } from '../../program/absent.js';
import * as closures from '../../program/kept/closures.js';
import { awaited, isScript, note, program, steadyId } from '../../program/source.js';
import { library, load } from './libraries.js';

export * from '../../program/source.js';

export const ROOT = process.cwd();
export const BUNDLE = join(__dirname, 'code.js');

/** @type {Record<string, object>} The modules of the SDK that the program imports, by their paths. */
export const sdk = {};

/** Node's own method, without the hook that would take `importAt` for the loading of a file. */
const compile = /** @type {any} */ (Module.prototype)._compile;

/** @type {(filename: string) => (...given: unknown[]) => Promise<unknown>} Returns `import` as that file has it. */
function importAt(filename) {
  const module = /** @type {any} */ (new Module(filename));
  compile.call(
    module,
    'module.exports = (name, options) => import(name, options)',
    filename,
    'commonjs',
  );
  return module.exports;
}

/** @type {Map<string, () => Promise<unknown>>} The files from `build/native/computed.js`. */
const bundled = new Map();

/** @type {(name: string, base: string) => (() => Promise<unknown>) | undefined} */
function bundledAt(name, base) {
  if (!/^(file:|[./])/.test(name)) return undefined;
  const file = fileURLToPath(new URL(name, base));
  const path = relative(ROOT, file);
  return bundled.get(existsSync(file) ? path : path.replace(/(\.[jt]s)?$/, '.ts'));
}

/** @param {string} path From the project. Returns where the file is, and from where it finds its libraries. */
export function placesOf(path) {
  const { neighbours = [] } = program;
  const number = neighbours.findIndex((one) => path.startsWith(`${one.path}/`));
  if (number < 0) return [join(ROOT, path), join(ROOT, path)];
  const rest = path.slice(neighbours[number].path.length);
  return [join(__dirname, String(number), rest), join(neighbours[number].real, rest)];
}

/** @param {string} path Returns `import.meta` for this file, with what loads modules whose names the build cannot see. */
function meta(path) {
  const [filename, installed] = placesOf(path);
  const [url, require] = [pathToFileURL(filename).href, createRequire(installed)];
  return {
    filename,
    dirname: dirname(filename),
    url,
    main: isScript() && path === program.source,
    require,
    import: (/** @type {unknown[]} */ ...given) =>
      bundledAt(String(given[0]), url)?.() ?? importAt(installed)(...given),
    resolve: (/** @type {string} */ name) =>
      new URL(/^[./]/.test(name) ? name : require.resolve(name), url).href,
  };
}

export const compiled = () => runInThisContext(program.code, BUNDLE);

/** @param {object} own The module `own/index.js`. */
export async function evaluate(own) {
  const entry = /** @type {any} */ (undefined);
  const { require } = meta(program.source);
  const link = {
    awaited,
    bundled,
    closures,
    entry,
    library,
    load,
    meta,
    note,
    own,
    placeholder,
    require,
    sdk,
    steadyId,
  };
  await compiled()(link, {}, require);
  return link;
}
