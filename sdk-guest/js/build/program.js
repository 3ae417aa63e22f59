// Builds a program: code that was written for Node. `manes build` runs this in the folder of the project:
//
//   node .manes/sdk/js/build/program.js SOURCE FUNCTION OUT.wasm TOOLCHAIN FOLDER
//
// The component OUT.wasm has the engine and the libraries, and stays as it is while they do. The user's
// own code goes to OUT.program, and OUT.inputs lists the files on which that depends. OUT.own describes its
// tools, for the rules in MANES_OWN_RULES and the modules in MANES_OUTSIDE.
// TOOLCHAIN and FOLDER are the same as for `index.js`. With the FUNCTION `<mcp>`, the source is an MCP
// server, and the component is a toolbox. With MANES_NATIVE=1, there is no component.
//
// Progress goes to standard output. Errors go to standard error, and the exit code is then 1.

import { realpathSync, writeFileSync } from 'node:fs';
import { dirname, relative, resolve } from 'node:path';
import { readsLastMatch } from '../program/matches.js';
import { buildNative } from './native/index.js';
import { buildComponent } from './program/component.js';
import { dataFiles, packageFiles } from './program/data.js';
import { checkInstalled, packageAround } from './program/installed.js';
import { bundleOwnCode, withoutComments } from './program/own.js';
import { majorVersionOf } from './program/packages.js';
import { checkModule } from './program/secrets.js';
import { openToolchain } from './program/toolchain.js';
import { checkImportedData } from './program/tracked.js';
import { ownToolsOf } from './tools/index.js';

const PROGRAM_MIB_MAX = 4;

const [source, name, out, toolchain, folder] = process.argv.slice(2);
const tools = openToolchain(resolve(toolchain), name === '<mcp>');

/** @type {(main: string, ownTools: import('./tools/index.js').OwnTools) => Promise<{ text: string, inputs: string[] }>} */
async function buildSandboxed(main, ownTools) {
  const { libraries, modules, ...own } = await bundleOwnCode(tools, main, name, ownTools);
  if (ownTools.forGuest.advice) console.log(ownTools.forGuest.advice);
  for (const path of [...modules, ...ownTools.modules]) checkModule(path, main);
  const installed = tools.isServer ? packageAround(main) : undefined;
  if (!installed) checkImportedData([...modules, ...ownTools.modules]);
  const readers = tools.isServer
    ? /^(node:)?(fs|module)\b/
    : /^(node:)?fs\b|^(fs-extra|(fast-|tiny)?glob(by)?$)|document_loaders\/fs\//;
  const readsFiles = libraries.some((library) => readers.test(library.name));
  const code = readsFiles
    ? await withoutComments(
        tools,
        modules.filter((path) => !ownTools.standIns.has(path)),
      )
    : {};
  const { files, leftOut, others, omitted, inputs } = installed
    ? packageFiles(installed, code)
    : dataFiles(main, code);
  for (const [file, reason] of Object.entries(leftOut))
    console.log(`leaving out ${file}, as ${reason}`);
  for (const file of Object.keys(files)) console.log(`including ${file}`);
  const text = JSON.stringify({
    source: relative('', main),
    name,
    ...own,
    own: ownTools.forGuest,
    files,
    withheld: { ...others, ...leftOut },
    omitted: readsFiles ? omitted : {},
    readsLastMatch: readsLastMatch(own.code),
    dotenv: process.env.MANES_DOTENV_NAMES?.split('\n').filter(Boolean) ?? [],
    usesMemory:
      libraries.some((library) => library.name === 'manes/memory') ||
      /\.Thread(Saver|Session)\b/.test(own.code),
    // Since this version, `useChat` sends the text of a message as one of its parts.
    hasParts: majorVersionOf('ai', dirname(main)) >= 5,
  });
  if (Buffer.byteLength(text) > PROGRAM_MIB_MAX * 2 ** 20) {
    throw new Error(
      `${source} and the files that it uses have more than ${PROGRAM_MIB_MAX} MiB; ` +
        'move large data into a package, or get it from a tool',
    );
  }
  if (installed) checkInstalled(modules);
  await buildComponent(tools, libraries, folder, out, installed ? checkInstalled : undefined);
  // A new file in one of these folders changes what the program gets, or what it is warned of.
  if (readsFiles) inputs.push(...Object.keys(omitted).filter((path) => path !== '.'));
  return { text, inputs: [...modules, ...inputs] };
}

try {
  const main = realpathSync(source);
  const ownTools = await ownToolsOf(tools, main);
  const { text, inputs } =
    process.env.MANES_NATIVE === '1'
      ? await buildNative(tools, main, name, ownTools)
      : await buildSandboxed(main, ownTools);
  writeFileSync(out.replace(/(\.wasm)?$/, '.program'), text);
  writeFileSync(out.replace(/(\.wasm)?$/, '.own'), JSON.stringify(ownTools.forHost));
  const lines = new Set([...ownTools.modules, ...inputs].map((path) => `${resolve(path)}\n`));
  writeFileSync(out.replace(/(\.wasm)?$/, '.inputs'), [...lines].join(''));
} catch (/** @type {any} */ error) {
  const errors = error.errors?.map((/** @type {object} */ found) => ({ ...found, pluginName: '' }));
  const messages = errors
    ? await tools.esbuild.formatMessages(errors, { kind: 'error' })
    : [error.message];
  console.error(messages.join('').trim());
  process.exitCode = 1;
}
