import assert from 'node:assert/strict';
import { test } from 'node:test';
import { warnOfLocales } from '../component/locale.js';

test('a time zone that the engine lacks is an error', () => {
  warnOfLocales(() => true);
  const date = new Date(0);
  for (const name of ['toLocaleString', 'toLocaleDateString', 'toLocaleTimeString']) {
    assert.throws(() => date[name]('de', { timeZone: 'Europe/Berlin' }), {
      name: 'RangeError',
      message: /no time zone Europe\/Berlin, only UTC; add the offset/,
    });
    for (const timeZone of [undefined, 'UTC', 'Etc/UTC']) assert.ok(date[name]('de', { timeZone }));
  }
});
