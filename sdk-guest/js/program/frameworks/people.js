// The questions of frameworks to the people of the host.

import { CallError, Reject } from '../../errors.js';
import { available, call } from '../../tools.js';

export const TO_ASK = 'to ask people, grant `tools = ["people/GROUP"]` and add `[people.GROUP]`';

/** @type {string[] | undefined} */
let tools;

/** Returns the first tool `people/GROUP` of the agent. */
export function people() {
  tools ??= available().map(({ name }) => name);
  return tools.find((name) => name.startsWith('people/'));
}

/** @type {(group: string, question: unknown) => unknown} */
export function ask(group, question) {
  try {
    return /** @type {{ answer: unknown }} */ (
      call(group, { question: question ?? null, answer: true }).data
    ).answer;
  } catch (error) {
    if (error instanceof CallError && error.code === 'denied') return false;
    throw error;
  }
}

/** @type {(tool: string, given: unknown) => boolean} Asks whether an agent may call one of its own tools. */
export function approves(tool, given) {
  const group = people();
  if (!group) throw new Reject(`the tool ${tool} needs an approval; ${TO_ASK}`);
  return ask(group, { tool, arguments: given }) === true;
}
