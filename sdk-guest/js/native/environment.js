// The variables of the turn, and a check that the machine has what the build had.

import { readFileSync } from 'node:fs';
import { warnOnce } from '../program/activation.js';
import { env } from '../program/environment.js';
import { wrap } from './wrap.js';

export function setVariables() {
  // Addons and `TZ` need the real variables. The layer's copy warns of those that only `.env` has.
  process.env = new Proxy(Object.assign(process.env, env), {
    get(real, name) {
      if (!(name in real)) Reflect.get(env, name);
      return Reflect.get(real, name);
    },
    set: (real, name, value) => Reflect.set(real, name, value),
  });
  wrap(process, 'loadEnvFile', (real, given) => {
    try {
      real(...given);
    } catch (/** @type {any} */ error) {
      if (error.code !== 'ENOENT') throw error;
    }
  });
}

/** Node says once in each process that a feature is experimental, which would be in each turn. */
export function silenceExperiments() {
  wrap(process, 'emitWarning', (real, given) =>
    (given[1]?.type ?? given[1]) === 'ExperimentalWarning' ? undefined : real(...given),
  );
}

/** @param {string} folder That of a package. */
function versionIn(folder) {
  try {
    return JSON.parse(readFileSync(`${folder}/package.json`, 'utf8')).version;
  } catch {
    return 'none';
  }
}

/** @param {Pick<import('./index.js').Built, 'node' | 'packages'>} built */
export function checkVersions({ node, packages }) {
  const changes = [
    ['Node', node, process.versions.node],
    ...packages.map(({ name, version, folder }) => [name, version, versionIn(folder)]),
  ].flatMap(([name, then, now]) => (then === now ? [] : `${name} ${then} (now ${now})`));
  if (changes.length > 0)
    warnOnce(`the program was built with ${changes.join(', ')}; install that, or deploy it again`);
}
