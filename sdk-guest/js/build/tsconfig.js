// TypeScript accepts a `tsconfig.json` that is empty or has only comments, and esbuild does not.

import { existsSync, readFileSync } from 'node:fs';

/** @param {string} path */
const isBlank = (path) =>
  existsSync(path) && !readFileSync(path, 'utf8').replace(/\/\/.*|\/\*[^]*?\*\/|\s/g, '');

/** @type {(error: { location?: { file: string } }) => boolean} */
const isAboutBlank = ({ location }) =>
  !!location && /[jt]sconfig\.json$/.test(location.file) && isBlank(location.file);

/** Returns the options with which esbuild reads no configuration but that of the project. */
function ownConfig() {
  const tsconfig = ['tsconfig.json', 'jsconfig.json'].find(existsSync);
  return tsconfig && !isBlank(tsconfig) ? { tsconfig } : { tsconfigRaw: '{}' };
}

/** @type {(esbuild: any) => any} */
export const acceptingBlankConfig = (esbuild) => ({
  ...esbuild,
  /** @param {object} options */
  async build(options) {
    if (isBlank('tsconfig.json')) return esbuild.build({ ...ownConfig(), ...options });
    try {
      return await esbuild.build(options);
    } catch (error) {
      if (!Object(error).errors?.some(isAboutBlank)) throw error;
      return esbuild.build({ ...ownConfig(), ...options });
    }
  },
});
