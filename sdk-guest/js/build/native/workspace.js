// What lies around the project. The other packages of a workspace are bundled, but may read files beside their modules.

import { existsSync, readdirSync } from 'node:fs';
import { dirname, join, relative, resolve, sep } from 'node:path';
import { upwards } from '../program/tracked.js';
import { GRANT, projectFiles } from './files.js';

/**
 * Returns the `files` of the `neighbours`, by their paths beside the binding.
 *
 * @param {string} main The absolute path of the source.
 * @param {string[]} modules Those that ask for their own place.
 * @param {string} manifest Its folder.
 * @param {import('../program/tracked.js').Tracked} tracked
 */
export function workspaceFiles(main, modules, manifest, tracked) {
  const project = process.cwd();
  const around = upwards(project);
  const folders = modules
    .filter((path) => path.startsWith(`..${sep}`))
    .flatMap((path) => {
      const own = upwards(dirname(resolve(path))).filter((folder) => !around.includes(folder));
      return own.find((folder) => existsSync(join(folder, 'package.json'))) ?? own.at(-1) ?? [];
    });
  /** @type {{ files: Record<string, object>, withheld: Record<string, string>, omitted: Record<string, number[]>, inputs: string[], neighbours: Array<{ path: string, real: string }> }} */
  const all = { files: {}, withheld: {}, omitted: {}, inputs: [], neighbours: [] };
  for (const real of new Set(folders)) {
    const path = relative(project, real);
    const number = all.neighbours.push({ path, real }) - 1;
    process.chdir(real);
    const { files, withheld, omitted, inputs } = projectFiles(main, tracked);
    process.chdir(project);
    for (const [name, file] of Object.entries(files)) all.files[`${number}/${name}`] = file;
    for (const [name, reason] of Object.entries(withheld)) all.withheld[join(path, name)] = reason;
    for (const [name, digests] of Object.entries(omitted)) all.omitted[join(path, name)] = digests;
    all.inputs.push(...inputs.map((input) => resolve(real, input)));
  }
  for (const folder of around.slice(1, around.indexOf(manifest) + 1)) {
    for (const name of readdirSync(folder).filter(
      (one) => !/^(\.|node_modules$|package\.json$)/.test(one),
    )) {
      if (!around.includes(join(folder, name)))
        all.withheld[relative('', join(folder, name))] =
          `it lies outside of the program's package; ${GRANT}`;
    }
  }
  return all;
}
