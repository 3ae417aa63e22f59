// Stack traces with the files and lines of the user.

import { BUNDLE, placeAt } from './layer/source.js';

/** @type {(site: NodeJS.CallSite) => string | undefined} */
const placeOf = (site) =>
  site.getFileName() === BUNDLE ? placeAt(site.getLineNumber() ?? 0) : undefined;

/** @type {(error: Error, sites: NodeJS.CallSite[]) => string} */
export function prepareStackTrace(error, sites) {
  const frames = sites.flatMap((site) => {
    const place = placeOf(site);
    if (place) return `${site.getFunctionName() || '<anonymous>'} (${place})`;
    return [BUNDLE, __filename].includes(site.getFileName() ?? '') ? [] : String(site);
  });
  return [Error.prototype.toString.call(error), ...frames].join('\n    at ');
}

/** Returns the line of the user that has called the binding, or undefined if a library has. */
export const callerPlace = () => String(new Error().stack).match(/^.*\n.* \(([^:\n]+:\d+)\)/)?.[1];

/** @param {Error} error Removes the frames of libraries, which alone have a column. */
export function keepOwnFrames(error) {
  Reflect.set(error, 'stack', String(error.stack).replace(/\n {4}at .*:\d+:\d+\)?$/gm, ''));
}
