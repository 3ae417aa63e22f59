// Events in tests.

import { withAccessors } from '../dispatch.js';

/** Returns the event that a host would deliver for a draft. */
export const delivered = (
  { topic, contentType, data, extensions },
  { user, thread, ...attributes } = {},
) =>
  withAccessors({
    id: 'event-1',
    source: 'client/test',
    flow: '4bf92f3577b34da6a3ce929d0e0e4736',
    cause: undefined,
    time: '2026-01-01T00:00:00Z',
    ...attributes,
    topic,
    contentType,
    data,
    extensions: {
      ...extensions,
      ...(user && { manesuser: user }),
      ...(thread && { partitionkey: thread }),
    },
  });

/** Replaces JSON text by its value, so that tests can compare it. */
export const readable = ({ data, ...event }) =>
  withAccessors({
    ...event,
    data: event.contentType.includes('json') ? JSON.parse(data) : data,
  });
