import { format, inspect } from './inspect.js';
import { stderr, stdout } from '../stdio.js';

let indent = '';
/** @type {Map<string, number>} */
const counts = new Map();
/** @type {Map<string, number>} */
const starts = new Map();

/** @type {(output: typeof stdout) => (...values: unknown[]) => void} */
const printer =
  (output) =>
  (...values) => {
    output.write(`${indent}${format(...values).replaceAll('\n', `\n${indent}`)}\n`);
  };

const log = printer(stdout);
const error = printer(stderr);

/** @param {unknown[]} title */
function group(...title) {
  if (title.length > 0) log(...title);
  indent += '  ';
}

const timeLog = (label = 'default') =>
  log(`${label}: ${Date.now() - (starts.get(label) ?? NaN)}ms`);

export default {
  log,
  info: log,
  debug: log,
  error,
  warn: error,
  trace: error,
  /** @type {(value: unknown, options?: object) => void} */
  dir: (value, options) => log(inspect(value, options)),
  /** @type {(rows: unknown) => void} */
  table: (rows) => log(rows),
  /** @type {(condition: unknown, ...values: unknown[]) => void} */
  assert(condition, ...values) {
    if (!condition) error('Assertion failed:', format(...values));
  },
  /** Node clears only a terminal. */
  clear() {},
  count: (label = 'default') =>
    log(`${label}: ${counts.set(label, (counts.get(label) ?? 0) + 1).get(label)}`),
  countReset: (label = 'default') => void counts.delete(label),
  group,
  groupCollapsed: group,
  groupEnd: () => void (indent = indent.slice(2)),
  time: (label = 'default') => void starts.set(label, Date.now()),
  timeLog,
  timeEnd: timeLog,
};
