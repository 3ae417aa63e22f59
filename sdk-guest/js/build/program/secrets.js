// Keeps secrets out of the text of a program, which is stored in the ledger.

import { existsSync, readFileSync, realpathSync } from 'node:fs';
import { dirname, join, sep } from 'node:path';
import providers from '../../program/providers.cjs';

// A suspicion is enough to leave out a data file.
const SUSPECT_NAME = new RegExp(providers.suspect_name, 'i');
const SUSPECT_CONTENT = new RegExp(providers.suspect_content, 'i');

// A module cannot be left out, so only the known forms of keys count there.
const KEYS = providers.key_forms.map((form) => new RegExp(form, 'g'));
const RANDOM = new RegExp(providers.random_part);
const PLACEHOLDER = new RegExp(providers.dummy_key, 'i');

/** @type {(text: string) => RegExpExecArray | undefined} */
export const keyIn = (text) =>
  KEYS.flatMap((form) => [...text.matchAll(form)]).find(
    ([key, ...parts]) => parts.every((part) => RANDOM.test(part)) && !PLACEHOLDER.test(key),
  );

/** @type {(name: string, text: string) => boolean} */
export const mayHaveSecrets = (name, text) =>
  SUSPECT_NAME.test(name) || SUSPECT_CONTENT.test(text) || keyIn(text) !== undefined;

/** @param {string} path Returns those paths that the host keeps from programs, and that are it or contain it. */
export function privatePathsOf(path) {
  const real = realpathSync(path) + sep;
  return (process.env.MANES_PRIVATE_PATHS ?? '')
    .split('\n')
    .filter((kept) => existsSync(kept) && real.startsWith(join(realpathSync(kept), sep)));
}

/** @type {(path: string, main: string) => void} Throws if a module of the program must stay out of the ledger. */
export function checkModule(path, main) {
  // A grant of the folder that has the program does not make its code a secret.
  const aroundMain = privatePathsOf(dirname(main));
  if (privatePathsOf(path).some((kept) => !aroundMain.includes(kept))) {
    throw new Error(
      `${path} cannot be a part of the program, because the manifest keeps it for the host, ` +
        'for example as a secret or in a granted folder; move what the program needs to another place',
    );
  }
  const text = readFileSync(path, 'utf8');
  const key = keyIn(text);
  if (!key) return;
  const line = text.slice(0, key.index).split('\n').length;
  throw new Error(
    `${path}:${line} seems to hold a real key, and the program's files are stored in the ledger; remove it. ` +
      'The host adds the keys of models. Read any other from process.env, and grant it with `secrets = ["NAME"]`',
  );
}
