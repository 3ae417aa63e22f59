// Reads the modules of a project, and follows their imports as the build would.

import { readdirSync, readFileSync, realpathSync } from 'node:fs';
import { isBuiltin } from 'node:module';
import { dirname, join, relative, resolve } from 'node:path';
import { findBuiltin } from '../program/builtins.js';
import { findModule, isLibrary } from '../program/packages.js';
import { BUNDLING } from '../program/toolchain.js';
import { isReference, parsed, specifierOf, within } from './syntax.js';

/** @typedef {import('./syntax.js').Node} Node */
/** @typedef {Parameters<typeof findModule>[0]} Build */
/** @typedef {{ node: Node, module?: Module, problem?: string, isMissing?: boolean }} Link An import. */

/**
 * @typedef {object} Module
 * @property {string} path Its path in the project.
 * @property {string} text
 * @property {Node[]} nodes All of them, beginning with the root. Each has the `module`.
 * @property {Map<string, Link>} links By their specifiers.
 * @property {string} [error] Why it cannot be parsed.
 */

const CODE = /\.[cm]?[jt]sx?$/;
const OTHER_FOLDER =
  /^(\..*|node_modules|dist|build|out|coverage|public|(__)?(tests?|mocks?)(__)?|e2e|evals?)$/;
const OTHER_FILE = /^(\.|test[-_.])|\.(d|test|spec|eval|config|min|stories)\.\w+$/;

/** @type {(folder: string) => string[]} Leaves out tests, installed packages and the output of builds. */
export const sourceFiles = (folder) =>
  readdirSync(folder, { withFileTypes: true })
    .flatMap((entry) => {
      const path = join(folder, entry.name);
      if (entry.isDirectory()) return OTHER_FOLDER.test(entry.name) ? [] : sourceFiles(path);
      return entry.isFile() && CODE.test(path) && !OTHER_FILE.test(entry.name) ? [path] : [];
    })
    .sort();

/** @type {(tools: import('../program/toolchain.js').Toolchain, files: string[]) => Promise<Module[]>} */
export async function readModules(tools, files) {
  /** @type {Map<string, Module>} */
  const modules = new Map();
  /** @param {string} file */
  function open(file) {
    const path = relative('', realpathSync(file));
    const module = modules.get(path) ?? read(tools, path);
    modules.set(path, module);
    return module;
  }
  const wanted = files.map(open);

  /** @param {Build} build */
  async function followImports(build) {
    /** @type {Map<string, Awaited<ReturnType<typeof findModule>>>} Each question to the bundler is slow. */
    const answers = new Map();
    for (const { path: importer, links } of modules.values()) {
      const resolveDir = resolve(dirname(importer));
      for (const [path, link] of links) {
        const key = /^\..*\w$/.test(path) ? join(resolveDir, path) : `${path} in ${resolveDir}`;
        const answer =
          answers.get(key) ??
          (isBuiltin(path)
            ? findBuiltin(path, false)
            : await findModule(build, { path, kind: 'import-statement', resolveDir }, false));
        answers.set(key, answer);
        const { file, ...rest } = answer;
        Object.assign(link, rest);
        if (file && !isLibrary(file) && (CODE.test(file) || file.endsWith('.json')))
          link.module = open(file);
      }
    }
  }
  // The bundler resolves paths only during a build.
  const plugin = {
    name: 'manes',
    setup: (/** @type {Build} */ build) => build.onStart(() => followImports(build)),
  };
  await tools.esbuild.build({ ...BUNDLING, stdin: { contents: '' }, plugins: [plugin] });
  return wanted;
}

/** @type {(tools: import('../program/toolchain.js').Toolchain, path: string) => Module} */
function read(tools, path) {
  /** @type {Module} */
  const module = { path, text: readFileSync(path, 'utf8'), nodes: [], links: new Map() };
  try {
    module.nodes = within(parsed(tools, path, module.text));
  } catch (/** @type {any} */ error) {
    return { ...module, error: `${path}:${error.loc?.line ?? 1}: ${error.message}` };
  }
  const used = new Set(module.nodes.filter(isReference).map(({ name }) => name));
  /** @type {(node: Node) => boolean} TypeScript drops an import that is used only for types. */
  const isDropped = ({ type, specifiers }) =>
    type === 'ImportDeclaration' &&
    /tsx?$/.test(path) &&
    specifiers.length > 0 &&
    !specifiers.some((/** @type {Node} */ { local }) => used.has(local.name));
  for (const node of module.nodes) {
    node.module = module;
    const specifier = specifierOf(node);
    if (specifier && !isDropped(node) && !module.links.has(specifier))
      module.links.set(specifier, { node });
  }
  return module;
}

/** @param {Module} main Returns it with all modules of the project that it loads. */
export function loadedBy(main) {
  const found = new Set([main]);
  for (const { links } of found)
    for (const { module } of links.values()) if (module) found.add(module);
  return [...found];
}
