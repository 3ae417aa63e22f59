// The engine ignores locales, formats and time zones. Code that asks for a time zone gets an error, and other code a warning.

import { log } from '../index.js';

const UTC = /^(Etc\/)?(UTC|GMT)$/i;

/** @type {(problem: string) => Error} */
const withOffset = (problem) =>
  new RangeError(`${problem}; add the offset to the time yourself, and leave out \`timeZone\``);

/**
 * @param {() => boolean} isBuilding The build has no log.
 * @param {() => string} advice Continues the warning.
 * @param {(problem: string) => Error} refusal Makes the error for a time zone.
 */
export function warnOfLocales(isBuilding, advice = () => '', refusal = withOffset) {
  /** @type {[{ name: string, prototype: any }, string, number][]} With the number of arguments that count. */
  const methods = [
    [Date, 'toLocaleString', 0],
    [Date, 'toLocaleDateString', 0],
    [Date, 'toLocaleTimeString', 0],
    [Number, 'toLocaleString', 0],
    [BigInt, 'toLocaleString', 0],
    [String, 'localeCompare', 1],
  ];
  for (const [type, name, used] of methods) {
    const method = type.prototype[name];
    let hasWarned = false;
    /** @type {(this: unknown, ...given: any[]) => unknown} */
    const value = function (...given) {
      const zone = type === Date ? given[1]?.timeZone : undefined;
      if (zone !== undefined && !UTC.test(zone))
        throw refusal(`the sandbox has no time zone ${zone}, only UTC`);
      if ((given[used] || given[used + 1]) && !hasWarned && !isBuilding()) {
        hasWarned = true;
        log.warn(
          `${name} of ${type.name} ignores its locale and its options, because the sandbox has no locales or time zones${advice()}`,
        );
      }
      return method.apply(this, given);
    };
    Object.defineProperty(type.prototype, name, { value, configurable: true, writable: true });
  }
}
