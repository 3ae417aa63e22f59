// Looks at an existing project for `manes new`, which runs this in the folder of the project:
//
//   node .manes/sdk/js/build/survey.js TOOLCHAIN entries [FILE]
//   node .manes/sdk/js/build/survey.js TOOLCHAIN survey SOURCE FUNCTION
//
// The first lists what `function` could name, and the second what a program needs. Both print JSON, and
// nothing of the project runs. Errors go to standard error, and the exit code is then 1.

import { resolve } from 'node:path';
import { openToolchain } from './program/toolchain.js';
import { entriesOf } from './survey/entries.js';
import { readModules, sourceFiles } from './survey/modules.js';
import { needsOf } from './survey/needs.js';

const [toolchain, question, file, name] = process.argv.slice(2);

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
  console.log(
    JSON.stringify(question === 'entries' ? entriesOf(modules) : needsOf(modules[0], name)),
  );
} catch (/** @type {any} */ error) {
  console.error(error.message);
  process.exitCode = 1;
}
