// Events and drafts, as the host and the SDK have them.

import { withAccessors } from '../dispatch.js';

/** Converts an event of the host into an event for the author. */
export const received = ({ cause, data, extensions, ...event }) =>
  withAccessors({
    ...event,
    cause: cause ?? undefined,
    data: data.val,
    extensions: Object.fromEntries(extensions),
  });

/** Converts an event to emit into a draft for the host. */
export const sent = ({ topic, contentType, data, delayMs, extensions }) => ({
  topic,
  contentType,
  delayMs: Math.round(delayMs),
  data:
    typeof data === 'string'
      ? { tag: 'text', val: data.toWellFormed() }
      : { tag: 'binary', val: data },
  extensions: Object.entries(extensions).map(([name, value]) => [name, String(value)]),
});
