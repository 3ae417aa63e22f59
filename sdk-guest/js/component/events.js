// Events and drafts, as the host and the SDK have them.

import { withAccessors } from '../dispatch.js';
import { checkedDelay } from '../errors.js';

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
  // The engine takes a `u32` as a signed number.
  delayMs: checkedDelay(delayMs ?? 0) | 0,
  data:
    typeof data === 'string'
      ? { tag: 'text', val: data.toWellFormed() }
      : { tag: 'binary', val: data },
  extensions: Object.entries(extensions).map(([name, value]) => [name, String(value)]),
});
