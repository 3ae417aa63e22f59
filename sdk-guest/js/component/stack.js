// Stack traces with the files and lines of the author.

import { messageOf } from './missing.js';

/** The table of `build/sourcemap.js`, which the build writes into the first line of the bundle. */
let sources = [];
let rows = new Int32Array();

export function installStackTraces() {
  const lines = globalThis.manesLines;
  if (lines) {
    delete globalThis.manesLines;
    sources = lines.sources;
    rows = Int32Array.from(lines.rows);
  }
  Error.stackTraceLimit = 30;
  Error.prepareStackTrace = (error, sites) => {
    const message = messageOf(error);
    if (message !== error.message) error.message = message;
    const frames = sites.filter((site) => !site.isNative() && site.getLineNumber()).map(frame);
    // The frames of the SDK are of no use to an author, if there are others.
    const own = frames.filter((text) => !/\(((\.\.\/)*\.manes\/|bundle:)/.test(text));
    return [`${error.name}: ${message}`, ...(own.length > 0 ? own : frames)].join('\n');
  };
}

const frame = (site) =>
  `    at ${site.getFunctionName() || '<anonymous>'} (${place(site.getLineNumber(), site.getColumnNumber())})`;

/** Returns `main.js:12` for a position in the bundle. Both numbers begin at 1. */
function place(line, column) {
  const wantedLine = line - 2; // the first line of the bundle is the table
  let low = 0;
  let high = rows.length / 4;
  while (low < high) {
    const middle = (low + high) >> 1;
    const before = rows[middle * 4] - wantedLine || rows[middle * 4 + 1] - (column - 1);
    if (before <= 0) low = middle + 1;
    else high = middle;
  }
  // The engine reports some expressions with a column before the first row of their line.
  if (rows[low * 4] === wantedLine && rows[low * 4 - 4] !== wantedLine) low += 1;
  const [, , source, sourceLine] = rows.subarray(low * 4 - 4, low * 4);
  if (source === undefined) return `bundle:${line}`;
  return sourceLine < 0 ? sources[source] : `${sources[source]}:${sourceLine + 1}`;
}
