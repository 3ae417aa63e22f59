// Looks at an existing project for `manes new`, which runs this in the folder of the project:
//
//   node .manes/sdk/js/build/survey.js TOOLCHAIN entries [FILE]
//   node .manes/sdk/js/build/survey.js TOOLCHAIN survey SOURCE FUNCTION
//
// The first lists what `function` could name, and the second what a program needs. Both print JSON, and
// nothing of the project runs. Errors go to standard error, and the exit code is then 1.

import { resolve } from 'node:path';
import { setFlagsFromString } from 'node:v8';
import { openToolchain } from './program/toolchain.js';
import { entriesOf } from './survey/entries.js';
import { readModules, sourceFiles } from './survey/modules.js';
import { needsOf } from './survey/needs.js';

// In so short a run, inlining costs more than it saves.
setFlagsFromString('--no-turbo-inlining');

const [toolchain, question, file, name] = process.argv.slice(2);

/** @param {import('./survey/modules.js').Module[]} modules Parsing takes most of the time, so the likeliest entry comes with its needs. */
function listed(modules) {
  const [best, ...others] = entriesOf(modules);
  const main = modules.find(({ path }) => path === best?.source);
  return main ? [{ ...best, survey: needsOf(main, best.function) }, ...others] : [];
}

try {
  if (question !== 'entries' && !(question === 'survey' && name))
    throw new Error('usage: survey.js TOOLCHAIN (entries [FILE] | survey SOURCE FUNCTION)');
  const modules = await readModules(
    openToolchain(resolve(toolchain)),
    file ? [file] : sourceFiles('.'),
  );
  // Another file must not take the place of a likely entry that has a mistake.
  const likely = file
    ? modules.slice(0, 1)
    : modules.filter(({ path }) => /^(src\/)?(agent|graph|index|main)\.\w+$/.test(path));
  for (const { error } of likely) if (error) throw new Error(error);
  console.log(JSON.stringify(question === 'entries' ? listed(modules) : needsOf(modules[0], name)));
} catch (/** @type {any} */ error) {
  console.error(error.message);
  process.exitCode = 1;
}
