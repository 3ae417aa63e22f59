// Finds out what the first parameter of a program's function asks for. The bundle has resolved all exports
// and has a regular layout, but has lost types and some names, so its map leads back to the source.

import { SourceMap } from 'node:module';
import { isExpression } from '../../program/naming.js';

/** What comes before the parameters of an expression that is a function. */
const HEAD = /^\s*(async\b\s*)?(function\b[^(]*\(|\((?=[^]*=>)|(?=[\w$]+\s*=>))/;

/**
 * @param {string} bundle It has an inline map with the content of the sources.
 * @param {string} entry The manifest's `function`.
 * @returns {import('../../program/input.js').Parameter}
 */
export function firstParameter(bundle, entry) {
  if (isExpression(entry))
    return HEAD.test(entry) ? kindOf(entry.replace(HEAD, '').trim()) : 'data';
  if (entry.includes('.')) return 'data';
  const [, name] = bundle.match(/__manes\.entry = (?:\S+\.)?([\w$]+);/) ?? [];
  const offset = name && parametersOf(bundle, name);
  const source = offset ? sourceFrom(bundle, offset) : '';
  // The optional parameter of a factory may be for something else, such as a checkpointer.
  if (entry.endsWith('()'))
    return /^(?!_?config\b)[\w$]+\s*(\?|(:[^,)]+)?=)/.test(source) ? 'none' : 'data';
  return kindOf(source);
}

/** @param {string} source It begins with a parameter. */
function kindOf(source) {
  if (/^[\p{ID_Continue}$]+\s*\??\s*:\s*string(\s*\|\s*(undefined|null))*\s*[,)=/]/u.test(source))
    return 'text';
  return /^messages\b/.test(source) ? 'messages' : 'data';
}

/** @type {(bundle: string, name: string, seen?: string[]) => number | undefined} Returns their offset. */
function parametersOf(bundle, name, seen = []) {
  const word = name.replaceAll('$', '\\$');
  const declared = String.raw`(?:async )?function\*? ${word}(?=\()`;
  const assigned = String.raw`(?:var |\S*exports\d*\.)?${word} = `;
  const [outermost] = [
    ...bundle.matchAll(new RegExp(`^( *)(?:${declared}|${assigned})`, 'gm')),
  ].sort((one, other) => one[1].length - other[1].length);
  if (!outermost || seen.includes(name)) return undefined;
  const start = outermost.index + outermost[0].length;
  const value = bundle.slice(start);
  const [, alias] = value.match(/^([\w$]+);/) ?? [];
  if (alias) return parametersOf(bundle, alias, [...seen, name]);
  const [head] =
    value.match(/^(\/\* @__PURE__ \*\/ __name\()?(async )?(function\b\*? ?[\w$]*)?\(/) ?? [];
  return head ? start + head.length : undefined;
}

/** @type {(bundle: string, offset: number) => string} Returns the source from the same place on. */
function sourceFrom(bundle, offset) {
  const encoded = bundle.slice(bundle.lastIndexOf(',') + 1);
  const payload = JSON.parse(Buffer.from(encoded, 'base64').toString());
  const rows = bundle.slice(0, offset).split('\n');
  const line = rows.length - 1;
  const entry = new SourceMap(payload).findEntry(line, rows[line].length);
  if (!('originalSource' in entry)) return '';
  const source = payload.sourcesContent[payload.sources.indexOf(entry.originalSource)] ?? '';
  return source.split('\n').slice(entry.originalLine).join('\n').slice(entry.originalColumn);
}
