// The engine ignores locales, formats and time zones. Code that asks for one gets a warning.

import { log } from '../index.js';

/**
 * @param {() => boolean} isBuilding The build has no log.
 * @param {() => string} advice Continues the warning.
 */
export function warnOfLocales(isBuilding, advice = () => '') {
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
    /** @type {(this: unknown, ...given: unknown[]) => unknown} */
    const value = function (...given) {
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
