// Tells the model what rules and people have done to its call of a tool.

import { CallError } from '../../errors.js';
import { isRecord } from '../../outside/values.js';
import { bound, context } from '../jobs.js';

/** The key of the notes for the tool that runs, in the async context. */
const NOTES = {};

/** @type {WeakSet<object>} The errors of `own/` calls, as opposed to those of the program's other calls. */
export const refusals = new WeakSet();

/** @type {(name: string, allowed: object) => void} */
export function noteChange(name, allowed) {
  const notes = /** @type {string[] | undefined} */ (context.current.get(NOTES));
  notes?.push(`A person has changed the arguments of ${name} to ${JSON.stringify(allowed)}.`);
}

/**
 * Runs a tool. Its result gets the notes of all `own/` calls in it, and a refusal becomes a text.
 *
 * @param {any} tool
 * @param {() => unknown} run
 * @param {boolean} takesText Whether its caller can take a text in place of a result.
 */
export function telling(tool, run, takesText) {
  const hasArtifact = tool.responseFormat === 'content_and_artifact';
  /** @type {string[]} */
  const notes = [];
  /** @param {any} result */
  function noted(result) {
    if (notes.length === 0) return result;
    return hasArtifact
      ? [withNote(result[0], notes.join(' ')), result[1]]
      : withNote(result, notes.join(' '));
  }
  /** @param {unknown} error */
  function refused(error) {
    if (!takesText || !(error instanceof CallError) || !refusals.has(error)) throw error;
    const text = `${error.code}: ${error.message}`;
    return noted(hasArtifact ? [text, undefined] : text);
  }
  try {
    const result = bound(run, new Map(context.current).set(NOTES, notes))();
    return result instanceof Promise ? result.then(noted, refused) : noted(result);
  } catch (error) {
    return refused(error);
  }
}

/** @type {(result: any, note: string) => unknown} An object keeps its shape, because code may read it too. */
export function withNote(result, note) {
  if (result?.lc_direct_tool_output) {
    const message = [result, result.update?.messages].flat().find((one) => one?.tool_call_id);
    if (message) message.content = withNote(message.content, note);
    return result;
  }
  if (isRecord(result)) return { ...result, changedArguments: note };
  return `${note}\n${typeof result === 'string' ? result : (JSON.stringify(result) ?? '')}`;
}
