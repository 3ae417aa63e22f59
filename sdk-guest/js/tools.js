// The tools of all servers. A component imports `manes:tools/tools` only if its author uses this
// module.

import * as host from '#tools';
import { call as callHost } from './errors.js';

/** Returns the tools that the agent has a grant for. */
export const available = () =>
  host.available().map((tool) => ({
    ...tool,
    parameters: JSON.parse(tool.parameters),
    // A conversation passes the text of the model, so that large numbers keep their digits.
    call: Object.assign((given) => call(tool.name, given), {
      withText: (text) => callWithText(tool.name, text),
    }),
  }));

/** Calls the tool `SERVER/TOOL`. */
export function call(name, given = {}) {
  return callWithText(name, JSON.stringify(given));
}

function callWithText(name, given) {
  const { text, data } = callHost(host.call, name, given);
  return { text, data: data == null ? undefined : JSON.parse(data) };
}
