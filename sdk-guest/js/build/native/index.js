// Builds a native program, as `sdk-guest/native.md` describes it. It runs none of the project's code.

import { existsSync, readFileSync, realpathSync } from 'node:fs';
import { dirname, join, relative, resolve, sep } from 'node:path';
import { packageAround } from '../program/installed.js';
import { majorVersionOf } from '../program/packages.js';
import { checkModule } from '../program/secrets.js';
import { checkImportedData, trackedFiles, upwards } from '../program/tracked.js';
import { bundleBinding } from './binding.js';
import { bundleCode } from './code.js';
import { projectFiles } from './files.js';
import { portable } from './links.js';
import { workspaceFiles } from './workspace.js';

const manifest = realpathSync(process.env.MANES_PROJECT || '.');

/** @param {string[]} files Returns each `node_modules` in which Node would look for their imports. */
function needsOf(files) {
  const folders = new Set(
    files.flatMap((file) => upwards(dirname(resolve(file).replace(/(?<=\/node_modules)\/.*/, '')))),
  );
  const found = [...folders].map((folder) => join(folder, 'node_modules')).filter(existsSync);
  return found
    .map((path) => (path.startsWith(manifest + sep) ? relative(manifest, path) : path))
    .sort();
}

/** @param {string[]} files Those of libraries. */
const packagesOf = (files) =>
  [...new Set(files.flatMap((file) => packageAround(file) ?? []))]
    .filter((folder) => existsSync(join(folder, 'package.json')))
    .map((folder) => ({
      name: folder.replace(/.*node_modules\//, ''),
      version: JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8')).version,
      folder: portable(resolve(folder)),
    }));

/**
 * Returns the text of the program, and the files and folders on which it depends.
 *
 * @param {import('../program/toolchain.js').Toolchain} tools
 * @param {string} main The absolute path of the source.
 * @param {string} name The manifest's `function`.
 * @param {import('../tools/index.js').OwnTools} ownTools
 */
export async function buildNative(tools, main, name, ownTools) {
  const { code, links, modules, ...described } = await bundleCode(tools, main, name, ownTools);
  for (const path of [...modules, ...ownTools.modules]) checkModule(path, main);
  checkImportedData([...modules, ...ownTools.modules]);
  // Node reads these to load a module.
  const descriptions = modules
    .flatMap((path) => upwards(dirname(resolve(path))))
    .map((folder) => join(folder, 'package.json'));
  const tracked = trackedFiles([...modules, ...ownTools.modules, ...new Set(descriptions)]);
  const { files, inputs, ...layout } = projectFiles(main, tracked);
  const asking = modules.filter((path) => code.includes(`__manes.meta(${JSON.stringify(path)})`));
  const workspace = workspaceFiles(main, asking, manifest, tracked);
  Object.assign(layout.withheld, workspace.withheld);
  Object.assign(layout.omitted, workspace.omitted);
  for (const [path, reason] of Object.entries(layout.withheld))
    if (/secrets|MiB|link/.test(reason))
      console.log(`leaving out ${path}, as ${reason.split(';')[0]}`);
  const libraries = [...links.libraries].sort();
  const packages = packagesOf(libraries);
  const program = {
    source: relative('', main),
    name,
    ...described,
    ...layout,
    neighbours: workspace.neighbours,
    own: { ...ownTools.forGuest, advice: undefined },
    dotenv: process.env.MANES_DOTENV_NAMES?.split('\n').filter(Boolean) ?? [],
    usesMemory: links.sdk.has('memory.js') || /new [\w.]*Thread(Saver|Session)\b/.test(code),
    hasParts: majorVersionOf('ai', dirname(main)) >= 5,
    isNative: true,
    node: process.versions.node,
    packages,
  };
  const text = JSON.stringify({
    command: ['node', '{code}/binding.cjs'],
    code: {
      ...workspace.files,
      'binding.cjs': { text: await bundleBinding(tools, [...links.sdk].sort()) },
      'code.js': { text: code },
      'program.json': { text: JSON.stringify(program) },
    },
    files,
    root: relative(manifest, process.cwd()),
    needs: needsOf([...modules, ...libraries]),
    interpreter: `Node ${program.node}`,
    libraries: Object.fromEntries(packages.map((one) => [one.name, one.version])),
    forks: false,
    spare: true,
    relies_on_host: true,
  });
  const manifests = packages.map(({ folder }) => join(folder, 'package.json'));
  return { text, inputs: [...modules, ...inputs, ...workspace.inputs, ...manifests] };
}
