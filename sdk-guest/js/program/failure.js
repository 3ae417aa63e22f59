// Stack traces, and the failure that the host gets for an uncaught exception.

import { outages } from '#models';
import { CallError, failure, isFailure, Reject } from '../errors.js';
import { explainGap } from './absent.js';
import { HandlerError } from './response.js';
import { arrivals, placeAt, program } from './source.js';

/** The name that the engine gives to evaluated code. */
const USER_CODE = '<input>';

/** @type {(error: Error, sites: NodeJS.CallSite[]) => string} */
export function prepareStackTrace(error, sites) {
  // The engine calls this for each new error, so it also sees those that the program catches.
  explainGap(error);
  // Unlike Node, the engine also lists the constructors of the exception's classes.
  const own = sites.findIndex((site) => site.getFunctionName() === error.constructor?.name);
  // Only the event loop comes after the user's last frame.
  const end = sites.findLastIndex((site) => site.getFileName() === USER_CODE) + 1 || undefined;
  const frames = sites.slice(own + 1, end).flatMap((site) => {
    const place = site.getFileName() === USER_CODE ? placeAt(site.getLineNumber() ?? 0) : undefined;
    const name = site.getFunctionName();
    return place || name ? `    at ${name || '<anonymous>'} (${place ?? 'library'})` : [];
  });
  return [`${error.name}: ${error.message}`, ...frames].join('\n');
}

/** @param {unknown} error Returns the `failure` of `manes:agent/types`. */
export function failureOf(error) {
  if (!(error instanceof Error) || isFailure(error)) return failure(error);
  const outage =
    error instanceof HandlerError ? outages.at(-1) : causes(error).map(outageOf).find(Boolean);
  if (outage) return failure(outage);
  return failure(new Reject(described(error)));
}

/** @param {Error} error Returns one line with its causes and its place in the user's code. */
export function described(error) {
  const chain = causes(error);
  let text = `${error.name === 'Error' ? error.constructor.name : error.name}: ${error.message}`;
  for (const { message } of chain) if (!text.includes(message)) text += `; caused by: ${message}`;
  return `${text} (${placeOf(error) ?? program.source})`;
}

/** @param {Error} error Returns a text such as `agent.ts:12`. */
export const placeOf = (error) =>
  String(error.stack).match(/^ {4}at .* \((.+:\d+)\)$/m)?.[1] ?? arrivals.get(error);

/** @param {Error} error Returns it with all exceptions that have led to it. */
function causes(error) {
  /** @type {Set<Error & { errors?: unknown, error?: unknown }>} */
  const found = new Set([error]);
  for (const { cause, errors, error: inner } of found) {
    for (const other of [cause, inner, errors].flat()) if (other instanceof Error) found.add(other);
  }
  return [...found];
}

/**
 * Libraries make their own exceptions from the answer of a model, and keep only the host's message.
 *
 * @param {Error} error
 */
function outageOf(error) {
  if (error instanceof CallError) return error.code === 'unavailable' ? error : undefined;
  const text = String(error.message);
  return outages.find(
    ({ message }) => text.includes(message) || text.includes(JSON.stringify(message)),
  );
}
