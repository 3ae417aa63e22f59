// The tools of all servers. A component imports `manes:tools/tools` only if its author uses this
// module.

import * as host from '#tools';
import { call as callHost } from './errors.js';
import { resultOf } from './started.js';

/** Returns the tools that the agent has a grant for. */
export const available = () =>
  host.available().map((tool) => ({
    ...tool,
    parameters: JSON.parse(tool.parameters),
    // A conversation passes the text of the model, so that large numbers keep their digits.
    call: Object.assign((given) => call(tool.name, given), {
      withText: (text) => callWithText(tool.name, text),
      withTextAsync: (text) => callWithTextAsync(tool.name, text),
      start(text) {
        const id = host.start(tool.name, text);
        return () => outputOf(callHost(host.finish, id));
      },
    }),
  }));

/** Calls the tool `SERVER/TOOL`. */
export function call(name, given = {}) {
  return callWithText(name, JSON.stringify(given));
}

/** Starts `call`, and returns a promise of its result. */
export async function callAsync(name, given = {}) {
  return callWithTextAsync(name, JSON.stringify(given));
}

const callWithText = (name, given) => outputOf(callHost(host.call, name, given));

const callWithTextAsync = (name, given) =>
  resultOf(host.start(name, given), host.finish).then(outputOf);

const outputOf = ({ text, data }) => ({ text, data: data == null ? undefined : JSON.parse(data) });
