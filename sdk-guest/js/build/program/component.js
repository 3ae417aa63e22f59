// Makes the component of a program, unless the one from the last build has the same content.

import { createHash } from 'node:crypto';
import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { usedWorld } from '../world.js';
import { bundleLibraries } from './libraries.js';
import { failsOnUse } from './packages.js';
import { SDK } from './toolchain.js';

/** @typedef {import('./toolchain.js').Library} Library */
/** @typedef {import('./toolchain.js').Toolchain} Toolchain */

/** They change when an optional package is added, which no file of the last bundle would show. */
const LOCK_FILES = ['package-lock.json', 'pnpm-lock.yaml', 'yarn.lock', 'bun.lock'];

/**
 * @param {Toolchain} tools
 * @param {Library[]} libraries
 * @param {string} folder It has `world.wit`, and takes all generated files.
 * @param {string} out
 * @param {(inputs: string[]) => void} [check] Throws if the libraries must not have one of these files.
 */
export async function buildComponent(tools, libraries, folder, out, check) {
  const stamp = `${out}.libraries`;
  if (existsSync(out) && existsSync(stamp)) {
    const [digest, ...files] = readFileSync(stamp, 'utf8').split('\n');
    if (digest === digestOf(libraries, files)) return;
  }
  const names = new Set(libraries.map(({ name }) => name));
  if (names.size > 0) console.log(`preparing ${[...names].join(', ')}; later builds reuse them`);

  const { code, imports, inputs } = await bundleLibraries(tools, libraries);
  check?.(inputs);
  const world = join(folder, 'world.wit');
  const files = [
    world,
    join(SDK, 'DIGEST'),
    join(tools.folder, 'package-lock.json'),
    ...LOCK_FILES,
    ...inputs,
  ];
  const digest = digestOf(libraries, files);
  const witPath = join(folder, 'used.wit');
  writeFileSync(witPath, usedWorld(readFileSync(world, 'utf8'), imports));
  const component = await snapshot(tools, libraries, code, witPath);
  rmSync(stamp, { force: true });
  writeFileSync(out, component);
  writeFileSync(stamp, [digest, ...files].join('\n'));
}

/** @type {(libraries: Library[], files: string[]) => string} */
function digestOf(libraries, files) {
  const hash = createHash('sha256').update(JSON.stringify(libraries.map(({ key }) => key)));
  for (const file of files)
    hash.update(`\0${file}\0`).update(existsSync(file) ? readFileSync(file) : '');
  return hash.digest('hex');
}

/**
 * Loads the libraries, and returns a component with that state. If a library fails, or would keep a random
 * number, the time or a variable of the build, the snapshot is made again without loading it.
 *
 * @param {Toolchain} tools
 * @param {Library[]} libraries
 * @param {string} code
 * @param {string} witPath
 */
async function snapshot(tools, libraries, code, witPath) {
  /** @type {Record<string, { isLate?: boolean, failure?: string }>} */
  const skipped = {};
  for (;;) {
    const jsSource = `globalThis.manesSkipped = ${JSON.stringify(skipped)};\n${code}`;
    try {
      return (await tools.componentize({ witPath, world: 'component', jsSource, sync: true }))
        .component;
    } catch (failure) {
      const [, problems] = String(failure).match(/<problems>(.*?)<\/problems>/) ?? [];
      if (!problems) throw failure;
      for (const { key, error, uses } of JSON.parse(problems)) {
        const name = libraries.find((library) => library.key === key)?.name;
        const message = `${name} cannot be loaded: ${error}`;
        if (!uses && tools.isServer) throw new Error(message, { cause: failure });
        skipped[key] = uses ? { isLate: true } : { failure: message };
        console.log(
          uses
            ? `${name} uses ${uses} when it is loaded, so it loads with the program's top level and not during the build`
            : failsOnUse(message, !message.includes('is not installed')),
        );
      }
    }
  }
}
