// Connects the lines of the bundle with those of the user's files.

import { existsSync } from 'node:fs';
import { SourceMap } from 'node:module';

/**
 * Returns `code`, `sources` and `lines` for `program/source.js`.
 *
 * @param {string} code The bundle, in which each `await` has become a `yield`.
 * @param {import('node:module').SourceMapPayload} payload
 */
export function withLines(code, payload) {
  const map = new SourceMap(payload);
  const sources = payload.sources.filter((source) => existsSync(decodeURIComponent(source)));
  /** @type {(line: number, column: number) => Partial<import('node:module').SourceMapping>} */
  const entryAt = (line, column) => {
    const entry = map.findEntry(line, column);
    return 'generatedLine' in entry && entry.generatedLine === line ? entry : {};
  };
  const rows = code.split('\n');
  const lines = rows.flatMap((row, line) => {
    // The call of an import begins with `(0, `, which the map counts to the statement before it.
    const column = row.match(/^\s*(\(0, )?/)?.[0].length ?? 0;
    const { originalSource = '', originalLine = 0 } = entryAt(line, column);
    return [sources.indexOf(originalSource), originalLine + 1];
  });
  // The map has an entry for the keyword, but not for the same word inside of a text.
  const marked = rows.map((row, line) =>
    row.replace(/(?<=[ ([{])yield (?![:=}])/g, (word, column) =>
      entryAt(line, column).generatedColumn === column
        ? `yield __manes.awaited[${line + 1}] = `
        : word,
    ),
  );
  return { code: marked.join('\n'), sources: sources.map(decodeURIComponent), lines };
}
