// A server from an installed package is the code of a stranger. It must not get at files through the build.

import { existsSync } from 'node:fs';
import { relative, resolve, sep } from 'node:path';
import { SDK } from './toolchain.js';

/** @param {string} file Returns the folder of the installed package that has it, if there is one. */
export const packageAround = (file) =>
  relative('', file).match(/^(.*\/)?node_modules\/(@[^/]+\/)?[^/]+(?=\/)/)?.[0];

/** @param {string[]} inputs The inputs of a bundle, some of which are no files. */
export function checkInstalled(inputs) {
  // The bundler appends the attributes and the query of an import to its path.
  const outside = inputs
    .map((input) => (existsSync(input) ? input : input.replace(/( with \{|[?#]).*$/s, '')))
    .find(
      (file) => existsSync(file) && !packageAround(file) && !resolve(file).startsWith(SDK + sep),
    );
  if (!outside) return;
  throw new Error(
    `the server imports ${outside}, which belongs to no installed package; ` +
      'a package gets your files only through `directories`',
  );
}
