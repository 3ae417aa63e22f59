// Loads the outside code, and finds what the guest may call.

import { readFileSync } from 'node:fs';
import { pathToFileURL } from 'node:url';
import { UNKNOWN } from './parameters.js';
import { frameworkOf, nameOf } from './shapes.js';
import { describeTool } from './tools.js';
import { encoded, isRecord } from './values.js';

/** @typedef {{ target: any, owner?: object, parameters?: import('./parameters.js').Parameter[] }} Callable A tool has no parameters. */

/** The bundle has this in place of the URL of the manifest's folder, which differs between hosts. */
export const PROJECT = 'file:///manes-project/';

/** @type {(value: any) => boolean} */
const isCallable = (value) => typeof value === 'function' || Boolean(frameworkOf(value));

/** @type {(value: any) => boolean} Whether it is a list of tools, or an object with tools or functions. */
const isCollection = (value) =>
  Array.isArray(value)
    ? value.some((item) => frameworkOf(item))
    : isRecord(value) && !isCallable(value) && Object.values(value).some(isCallable);

/** @type {(value: any, key: string) => string} */
const callName = (value, key) => (frameworkOf(value) && nameOf(value)) || key;

/** @param {import('./run.js').Plan} plan */
export async function loadExports({ signatures, keys }) {
  const code = readFileSync(new URL('code.mjs', import.meta.url), 'utf8').replaceAll(
    PROJECT,
    () => pathToFileURL('./').href,
  );
  const { values, helpers } = await import(
    `data:text/javascript;base64,${Buffer.from(code).toString('base64')}`
  );
  /** @type {(name: string) => string} */
  const keyOf = (name) => (Object.hasOwn(keys, name) ? keys[name] : name);
  /** @type {(name: string) => import('../program/own/imports.js').Signature} */
  const signatureOf = (name) =>
    signatures.find((one) => one.name === name) ?? { name, parameters: UNKNOWN };

  /** @type {Map<string, Callable>} */
  const callables = new Map();
  for (const [variable, value] of Object.entries(values)) {
    const owner = isCollection(value) ? value : undefined;
    for (const [key, target] of Object.entries(owner ?? { [variable]: value })) {
      if (!isCallable(target)) continue;
      const name = callName(target, keyOf(key));
      if ((callables.get(name)?.target ?? target) !== target)
        throw new Error(`two tools or functions outside have the name ${name}; rename one`);
      callables.set(
        name,
        frameworkOf(target) ? { target } : { target, owner, ...signatureOf(name) },
      );
    }
  }

  /** @type {(value: any, key: string) => Promise<object>} */
  async function describePart(value, key) {
    if (frameworkOf(value))
      return { tool: await describeTool(value, callName(value, keyOf(key)), helpers) };
    return typeof value === 'function'
      ? { signature: signatureOf(key) }
      : { data: encoded(value, key) };
  }

  /** @param {string} variable */
  async function describe(variable) {
    const value = values[variable];
    if (!isCollection(value)) return describePart(value, variable);
    const parts = Object.entries(value).map(async ([key, part]) => [
      key,
      await describePart(part, key),
    ]);
    return { parts: await Promise.all(parts), isList: Array.isArray(value) };
  }

  return { callables, describe };
}
