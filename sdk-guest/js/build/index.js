// Builds a component. `manes build` runs this program in the folder of the project:
//
//   node .manes/sdk/js/build/index.js SOURCE KIND OUT.wasm TOOLCHAIN FOLDER
//
// - KIND is `agent` or `capability`. A capability that exports no interface of its own is a toolbox.
// - TOOLCHAIN is the folder whose `node_modules` has `esbuild` and `componentize-qjs`.
// - FOLDER has `world.wit` and `world.json`: the world `component` with everything that the
//   component can import. The program removes the imports that the code does not use. All generated
//   files are in this folder, too.
//
// Errors go to standard error, and the exit code is then 1.

import { createHash } from 'node:crypto';
import { readFile, writeFile } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { join, relative, resolve } from 'node:path';
import { exportedInterfaces } from './bindings.js';
import { bundle } from './bundle.js';
import { prepare } from './project.js';
import { acceptingBlankConfig } from './tsconfig.js';
import { usedWorld } from './world.js';

const [source, kind, out, toolchain, folder] = process.argv.slice(2);

async function build() {
  const tools = createRequire(resolve(toolchain, 'package.json'));
  const world = await prepare(toolchain, join(folder, 'world.json'));

  const entry = resolve(folder, 'entry.js');
  const main = relative(resolve(folder), resolve(source));
  await writeFile(entry, entryText(main, exportedInterfaces(world)));
  const { code, imports } = await bundle(acceptingBlankConfig(tools('esbuild')), entry);
  await writeFile(join(folder, 'bundle.js'), code);

  const witPath = join(folder, 'used.wit');
  const wit = usedWorld(await readFile(join(folder, 'world.wit'), 'utf8'), imports);
  await writeFile(witPath, wit);

  // No two snapshots of the engine are equal, so an unused file would seem to change the component.
  const note = `${out}.digest`;
  const inputs = JSON.stringify([code, wit, tools.resolve('componentize-qjs')]);
  const digest = (bytes) => createHash('sha256').update(inputs).update(bytes).digest('hex');
  const read = (file) => readFile(file).catch(() => '');
  if (String(await read(note)) === digest(await read(out))) return;

  const options = { witPath, world: 'component', jsSource: code, sync: true };
  const { component } = await tools('componentize-qjs').componentize(options);
  await writeFile(out, component);
  await writeFile(note, digest(component));
}

function entryText(main, interfaces) {
  if (kind === 'agent') return agentEntry(main);
  return interfaces.length > 0 ? capabilityEntry(main, interfaces) : toolboxEntry(main);
}

const agentEntry = (main) => `import { exportAgent } from 'manes/component';
import * as source from '${main}';

export const handler = exportAgent(source);
`;

const toolboxEntry = (main) => `import { exportToolbox } from 'manes/component';
import * as source from '${main}';

export const { capability, toolbox } = exportToolbox(source);
`;

const capabilityEntry = (
  main,
  interfaces,
) => `import { exportEffects, exportInterface } from 'manes/component';
import * as source from '${main}';

export const capability = exportEffects(source.effects);
${interfaces.map(interfaceExport).join('')}`;

const interfaceExport = ([name, types]) =>
  `export const ${name} = exportInterface('${name}', ${JSON.stringify(types)}, source.${name});\n`;

/** Explains the mistakes that an author can make in code that runs when a module is loaded. */
function explain(message) {
  const [, interfaceName, name] = message.match(/unknown import: `(.+?)#(.+?)`/) ?? [];
  if (name) {
    return (
      `${source} calls \`${name}\` of ${interfaceName} outside of a function. Such code runs once, when the ` +
      'component is built, and there is no host then. Move the call into a handler.'
    );
  }
  // The stack of an exception begins with its message, so the message before it is left out.
  const [, reason] = message.match(/module evaluation: (?:Error: [^]*?\n(?=\w+: ))?([^]*)/) ?? [];
  return reason ? `${source} failed when it was loaded: ${reason.trim()}` : message;
}

try {
  await build();
} catch (error) {
  // The bundler has already printed its errors.
  if (!error.errors) console.error(explain(error.message));
  process.exitCode = 1;
}
