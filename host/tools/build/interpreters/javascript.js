// The toolbox behind `code/javascript`. The host gives each snippet a fresh instance, and enforces
// all rights and limits. The top level of this file runs when the component is built.
//
// The engine never resumes a native async function, and esbuild, which rewrites them for other
// components, does not exist at run time. So `compile` turns those of a snippet into generators.

import { CallError, Reject, Toolbox, log as hostLog } from 'manes';
import * as host from 'manes/tools';
import { checkZone } from './locales.js';
import {
  LongFraction,
  conversions,
  divisor,
  exact,
  exactArguments,
  looksExact,
  numberOf,
  roundedLiterals,
} from './numbers.js';

export default new Toolbox().local({
  name: 'javascript',
  description: `Runs JavaScript, and returns what it logs and the value of its last expression.
Use it to calculate, or to make many tool calls in one step. Your other tools are functions with the same names
and arguments: \`const result = tools.SERVER__TOOL({ key: value })\`. They need no await, return parsed JSON or else
text, and throw ToolError. \`Object.keys(tools)\` lists them. Integers beyond 2^53 in JSON and in code are BigInts.
There are no modules, Intl, time zones, locales, files or network. No variable survives a run.`,
  parameters: { code: String },
  call: ({ code }) => run(unwrap(code)),
});

// Running a snippet

const MESSAGE_CHARS = 2000;
/** `new Function` writes these lines before the body. */
const HEADER_LINES = 2;
const ABSENT = 'a snippet has no modules, files or network; use plain JavaScript and tools';
/** `process.exit(0)` throws this. */
const EXIT = Symbol('exit');

/** @param {string} code Removes a Markdown fence and `#!`. Lines keep their numbers. */
function unwrap(code) {
  const inner = code.replace(/^(\s*)```(?:\w*[ \t\r]*(?=\n))?/, '$1');
  return (inner === code ? code : inner.trimEnd().replace(/```$/, '')).replace(/^(\s*)#!.*/, '$1');
}

/** @param {string} source */
async function run(source) {
  const output = new Output();
  const timers = new Timers();
  unhandled.clear();
  roundedLiterals.clear();
  try {
    const globals = globalsOf(output, timers);
    /** @type {unknown[]} */
    const results = [];
    const steps = compile(source, Object.keys(globals))(globals);
    runtime.run(steps).then((value) => results.push(value));
    do {
      // This lets all pending jobs run, and makes no call of the host.
      await new Promise((resolve) => setTimeout(resolve));
      if (unhandled.size > 0) throw unhandled.values().next().value;
    } while (timers.runNext());
    if (results.length === 0) throw new Error('the code awaits a promise that nothing resolves');
    const [value] = results;
    if (value !== undefined && !(value instanceof Timer)) output.addLine(show(value));
  } catch (error) {
    if (error !== EXIT) throw new Reject(explain(error, source));
  }
  return output.last ? '' : '(no output; log what you need)';
}

/** @type {(output: Output, timers: Timers) => Record<string, unknown>} */
function globalsOf(output, timers) {
  const write = (/** @type {unknown} */ text) => output.write(String(text));
  const log = (/** @type {unknown[]} */ ...values) => write(`${format(values)}\n`);
  const refuse = () => {
    throw new Error(ABSENT);
  };
  const exit = (code = 0) => {
    throw code === 0 ? EXIT : new Error(`exit code ${code}`);
  };
  /** @type {Partial<Console>} */
  const console = {
    assert: (holds, ...values) => (holds ? undefined : log('Assertion failed:', ...values)),
    dir: (value) => log(value),
  };
  const env = Object.defineProperty({}, 'TZ', { set: checkZone });
  const module = { exports: {} };
  /** @type {string[] | undefined} */
  let granted;
  return {
    ...conversions,
    $async: runtime,
    $divisor: divisor,
    $exact: exact,
    Promise: Watched,
    ToolError,
    tools: toolsAt('', () => (granted ??= host.available().map(({ name }) => name))),
    console: new Proxy(console, { get: (own, name) => Reflect.get(own, name) ?? log }),
    print: log,
    process: { argv: [], env, exit, stdout: { write }, stderr: { write } },
    module,
    require: Object.assign(refuse, { main: module }),
    fetch: refuse,
    setTimeout: timers.set.bind(timers, false),
    setInterval: timers.set.bind(timers, true),
    clearTimeout: timers.clear.bind(timers),
    clearInterval: timers.clear.bind(timers),
  };
}

// The engine names evaluated code `<input>`. Node, which runs the unit tests, has `isEval`.
Error.prepareStackTrace = (error, sites) => {
  // An error of `JSON.parse` begins with a place in the JSON text, which has the same name.
  const isJson = error instanceof SyntaxError && sites[1]?.getFunctionName() === 'parse';
  const own = sites.slice(isJson ? 1 : 0).filter((site) => site.getFileName() === '<input>' || site.isEval?.());
  const numbers = own.map((site) => (site.getLineNumber() ?? 0) - HEADER_LINES);
  return [error, ...numbers.map((number) => `    at snippet:${number}`)].join('\n');
};

/** @type {(error: unknown, source: string) => string} The message, with the snippet's line. */
function explain(error, source) {
  let text = error instanceof Error ? String(error) : `Uncaught ${show(error)}`;
  if (text.length > MESSAGE_CHARS) text = `${text.slice(0, MESSAGE_CHARS)} [the rest was cut]`;
  const place = error instanceof Error && error.stack?.match(/^ {4}at snippet:(\d+)$/m);
  if (!place) return text;
  const lines = source.trimEnd().split('\n');
  const number = Math.min(Number(place[1]) || 1, lines.length);
  return `${text}\n  line ${number}: ${lines[number - 1].trim().slice(0, 200)}`;
}

class Timer {
  /** @param {() => void} callback @param {number} due @param {number} period 0 for a timeout. */
  constructor(callback, due, period) {
    this.callback = callback;
    this.due = due;
    this.period = period;
  }
}

/** Timers fire in their order, without waiting. */
class Timers {
  /** @type {Set<Timer>} */
  #pending = new Set();
  #now = 0;

  /** @param {boolean} repeats @param {Function} callback @param {unknown[]} given */
  set(repeats, callback, ms = 0, ...given) {
    const delay = Math.max(1, Number(ms) || 0);
    const timer = new Timer(() => callback(...given), this.#now + delay, repeats ? delay : 0);
    this.#pending.add(timer);
    return timer;
  }

  /** @param {Timer} timer */
  clear(timer) {
    this.#pending.delete(timer);
  }

  /** Returns false if no timer is left. */
  runNext() {
    if (this.#pending.size === 0) return false;
    const next = [...this.#pending].reduce((first, each) => (each.due < first.due ? each : first));
    this.#now = next.due;
    if (next.period) next.due += next.period;
    else this.clear(next);
    next.callback();
    return true;
  }
}

// Output

/** This much text fits into one call of the host. */
const PIECE_CHARS = 1_000_000;

/** Hands each text to the host at once, which puts it before the result, or before the error of a limit. */
class Output {
  /** The last character. */
  last = '';

  /** @param {string} text */
  write(text) {
    for (let at = 0; at < text.length; at += PIECE_CHARS) hostLog.trace(text.slice(at, at + PIECE_CHARS));
    this.last = text.at(-1) ?? this.last;
  }

  /** @param {string} text */
  addLine(text) {
    this.write(this.last === '' || this.last === '\n' ? text : `\n${text}`);
  }
}

/** @param {unknown[]} values The arguments of `console.log`. */
function format(values) {
  const [first, ...rest] = values;
  if (typeof first !== 'string' || rest.length === 0) return values.map(show).join(' ');
  const text = first.replace(/%[sdifjoO]/g, (mark) => (rest.length > 0 ? show(rest.shift()) : mark));
  return [text, ...rest.map(show)].join(' ');
}

/** @param {unknown} value */
const show = (value) => (typeof value === 'string' ? value : literal(value, []));

/** @type {(value: unknown, parents: unknown[]) => string} Like JSON, but NaN, maps and so on stay visible. */
function literal(value, parents) {
  if (value instanceof Date && Number.isNaN(value.getTime())) return 'Invalid Date';
  if (typeof value === 'string' || value instanceof Date) return JSON.stringify(value);
  if (looksExact(value)) return `${Number(value).toExponential()} [may be rounded; use BigInt]`;
  if (value instanceof LongFraction) return value.digits;
  if (typeof value === 'function') return '[function]';
  if (typeof value !== 'object' || !value || value instanceof Error || value instanceof RegExp)
    return String(value);
  if (value instanceof Promise) return '[promise; await it]';
  if (parents.includes(value)) return '[circular]';
  const path = [...parents, value];
  const inner = (/** @type {unknown} */ item) => literal(item, path);
  if (Array.isArray(value) || value instanceof Set || ArrayBuffer.isView(value))
    return `[${Array.from(/** @type {Iterable<unknown>} */ (value), inner).join(',')}]`;
  const entries = value instanceof Map ? [...value] : Object.entries(value);
  return `{${entries.map((entry) => entry.map(inner).join(':')).join(',')}}`;
}

// Tools

class ToolError extends Error {
  /** @param {string} message @param {string} code A case of `error` in `manes:tools`. */
  constructor(message, code = 'failed') {
    super(message);
    this.name = 'ToolError';
    this.code = code;
  }
}

/**
 * `tools`, or a name below it. A name is looked up only when it is called.
 *
 * @type {(path: string, granted: () => string[]) => object}
 */
function toolsAt(path, granted) {
  const target = (/** @type {unknown[]} */ ...given) => callTool(resolve(path, granted()), given);
  const names = () => [...new Set(granted().map(identifier))];
  return new Proxy(path ? target : {}, {
    get(_, name) {
      if (typeof name === 'symbol' || ['then', 'toJSON', 'toString'].includes(name))
        return Reflect.get({}, name);
      if (name.includes('/')) return toolsAt(name, () => [name]);
      return toolsAt(path ? `${path}/${name}` : name, granted);
    },
    has: (_, name) => names().includes(identifier(String(name))),
    ownKeys: names,
    getOwnPropertyDescriptor: () => ({ configurable: true, enumerable: true }),
  });
}

/** @type {(name: string, given: unknown[]) => unknown} */
function callTool(name, [given = {}]) {
  if (typeof given !== 'object' || !given || Array.isArray(given))
    throw new TypeError(`name the arguments, as in tools.${identifier(name)}({ key: value })`);
  let output;
  try {
    output = host.call(name, exactArguments(given));
  } catch (error) {
    if (!(error instanceof CallError)) throw error;
    throw new ToolError(`${name}: ${error.code}: ${error.message}`, error.code);
  }
  try {
    // A hash such as 123e456 is no number.
    return output.data ?? (/^\s*\d+e\d+\s*$/i.test(output.text) ? output.text : JSON.parse(output.text));
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error;
    return output.text;
  }
}

/** @param {string} name Returns what a model sees (`plain` in host/capabilities/llm/src/names.rs), with `_` for a hyphen. */
const identifier = (name) => name.replaceAll('/', '__').replace(/^[\d-]/, '_$&').replace(/\W/gu, '_');

/**
 * Returns `SERVER/TOOL`, also for a tool without a grant, so that the host explains the denial.
 *
 * @type {(path: string, granted: string[]) => string}
 */
function resolve(path, granted) {
  const full = path.includes('/') ? path : path.replace('__', '/');
  if (granted.includes(full)) return full;
  const wanted = identifier(path);
  let found = granted.filter((name) => [name, name.replace(/.*?\//, '')].map(identifier).includes(wanted));
  // A model sees a long or unclear name as its first 55 characters and a hash.
  if (found.length === 0 && /_[\da-f]{8}$/.test(wanted))
    found = granted.filter((name) => identifier(name).slice(0, 55) === wanted.slice(0, -9));
  if (found.length === 1) return found[0];
  if (found.length === 0 && full.includes('/')) return full;
  const [what, names] = found.length > 0 ? ['several tools', found] : ['no tool', granted];
  const choices = names.map((name) => `tools["${name}"]`).join(', ') || 'none';
  throw new ToolError(`${path} names ${what}; you have ${choices}`, 'unavailable');
}

// Async functions at run time

/** @type {Map<object, unknown>} The errors of rejected promises that have no handler. */
const unhandled = new Map();

/**
 * The promise of snippets. Without it, a function that nobody awaits would fail silently.
 *
 * @extends {Promise<any>}
 */
class Watched extends Promise {
  static #isWatcher = false;
  #isHandled = false;

  /** @param {ConstructorParameters<PromiseConstructor>[0]} executor */
  constructor(executor) {
    super(executor);
    // `then` constructs another promise of this class.
    if (Watched.#isWatcher) return;
    Watched.#isWatcher = true;
    super.then(undefined, (error) => this.#isHandled || unhandled.set(this, error));
    Watched.#isWatcher = false;
  }

  /** @type {Promise<any>['then']} */
  // oxlint-disable-next-line unicorn/no-thenable -- This class is a promise.
  then(onValue, onError) {
    this.#isHandled = true;
    unhandled.delete(this);
    return super.then(onValue, onError);
  }
}

/** A generator yields this for `await`, which tells it apart from the `yield` of an async generator. */
class Wait {
  /** @param {unknown} value */
  constructor(value) {
    this.value = value;
  }
}

/** @typedef {'next' | 'throw' | 'return'} Resumption */

/**
 * Runs a generator through its awaits, until it yields an item or ends.
 *
 * @type {(steps: Generator, how: Resumption, given?: unknown) => Promise<IteratorResult<unknown>>}
 */
async function advance(steps, how, given) {
  for (;;) {
    const { done, value } = steps[how](given);
    if (!(value instanceof Wait)) return { done, value: await value };
    try {
      [how, given] = ['next', await value.value];
    } catch (error) {
      [how, given] = ['throw', error];
    }
  }
}

/** `$async` in rewritten code. */
const runtime = {
  wait: (/** @type {unknown} */ value) => new Wait(value),
  /** Stands for parentheses, which would continue a previous line that has no semicolon. */
  value: (/** @type {unknown} */ value) => value,
  run: (/** @type {Generator} */ steps) => Watched.resolve(advance(steps, 'next').then(({ value }) => value)),

  /** @param {Generator} steps Returns an async generator. */
  generate(steps) {
    /** @type {Promise<unknown>} */
    let last = Promise.resolve();
    const method = (/** @type {Resumption} */ how) => (/** @type {unknown} */ given) => {
      const resume = () => advance(steps, how, given);
      return (last = last.then(resume, resume));
    };
    const iterator = { next: method('next'), throw: method('throw'), return: method('return') };
    // `yield*` takes the plain iterator, and so passes the awaits on.
    return { ...iterator, [Symbol.asyncIterator]: () => iterator, [Symbol.iterator]: () => steps };
  },

  /** `for await` becomes two loops. This outer one repeats while the inner one gets through its single item. */
  *loop() {
    let goesOn = true;
    /** @type {AsyncIterator<unknown>} */
    let iterator;
    /** @param {unknown} item */
    function* once(item) {
      try {
        yield item;
        goesOn = true;
      } finally {
        if (!goesOn) iterator.return?.();
      }
    }
    const state = {
      /** @param {any} items */
      async next(items) {
        iterator ??= (items[Symbol.asyncIterator] ?? items[Symbol.iterator]).call(items);
        const { done, value } = await iterator.next();
        return done ? [] : once(await value);
      },
    };
    while (goesOn) {
      goesOn = false;
      yield state;
    }
  },
};

// Rewriting. It only adds text within lines, so errors have the snippet's line numbers.

/**
 * @typedef {object} Token
 * @property {string} text
 * @property {string} space The blanks and comments before it.
 * @property {string} code What it becomes.
 * @property {string} word The text of a name or keyword, unless it follows a dot.
 * @property {number} end The index of its closing bracket, or its own.
 * @property {boolean} endsValue Whether an operator can follow.
 * @property {boolean} closes Whether it ends a bracket, a part of a template, or the source.
 */

const SPACE = /(?:\s+|\/\/.*|\/\*[^]*?\*\/)*/y;
const ATOM = /#?[\p{ID_Continue}$]+|"(?:[^"\\\n]+(?=["\\])|\\[^])*"|'(?:[^'\\\n]+(?=['\\])|\\[^])*'/uy;
const NUMBER = /0[box]\w+|(?:\d[\d_]*\.?|\.\d)[\d_]*(?:e[+-]?[\d_]+)?n?/iy;
const TEMPLATE = /[`}](?:\\[^]|[^\\])*?(?:`|\$\{)/y;
const REGEX = /\/(?:\\.|\[(?:\\.|[^\]\\\n])*\]|[^/\\[\n])+\/\w*/y;
const SIGN = /=>|\.\.\.|\?\.(?!\d)|\?\?|\+\+|--|!=|[^]/y;
const PREFIXES = new Set('await delete new typeof void ! ~ + - ++ --'.split(' '));
const BEFORE_VALUE = new Set([
  ...PREFIXES,
  ...'case const do else extends in instanceof let of return throw var yield'.split(' '),
]);

/** @param {string} source Returns its tokens, and an empty one for its end. The engine finds the mistakes. */
function tokenize(source) {
  /** @type {Token[]} */
  const tokens = [];
  /** @type {number[]} */
  const open = [];
  let position = 0;
  const take = (/** @type {RegExp} */ pattern) => {
    pattern.lastIndex = position;
    const text = pattern.exec(source)?.[0] ?? '';
    position += text.length;
    return text;
  };
  for (;;) {
    const space = take(SPACE);
    const first = source[position];
    const previous = tokens.at(-1);
    const opener = open.at(-1) ?? -1;
    const isTemplate = first === '`' || (first === '}' && tokens[opener]?.text[0] === '`');
    const isRegex = first === '/' && (!previous?.endsValue || previous.text === '}');
    const atom = take(NUMBER) || take(isTemplate ? TEMPLATE : isRegex ? REGEX : ATOM);
    const text = atom || take(SIGN);
    const word = previous?.text === '.' || previous?.text === '?.' ? '' : atom;
    const closes = !text || ')]}'.includes(first);
    const opens = isTemplate ? text.endsWith('${') : '([{'.includes(first);
    let endsValue = !opens && (closes || (atom !== '' && !BEFORE_VALUE.has(word)));
    if (text === '++' || text === '--') endsValue = Boolean(previous?.endsValue);
    if (text === ')' && isHead(tokens, opener)) endsValue = false;
    if (opens && !closes) open.push(tokens.length);
    if (closes && !opens && text && open.pop() !== undefined) tokens[opener].end = tokens.length;
    tokens.push({ text, space, code: text, word, end: tokens.length, endsValue, closes });
    if (!text) return tokens;
  }
}

/** @type {(tokens: Token[], at: number) => boolean} Whether a parenthesis belongs to `if` or a loop. */
function isHead(tokens, at) {
  const keyword = tokens[tokens[at - 1]?.word === 'await' ? at - 2 : at - 1];
  return ['if', 'for', 'while'].includes(keyword?.word);
}

/** @type {(tokens: Token[], at: number) => boolean} Whether a semicolon is implied before a token. */
function beginsStatement(tokens, at) {
  const { text, word, space } = tokens[at];
  if (!tokens[at - 1].endsValue || !(space.includes('\n') || tokens[at - 1].text === '}')) return false;
  if (word) return text[0] !== '`' && word !== 'in' && word !== 'instanceof';
  return ['{', '!', '~', '++', '--'].includes(text);
}

/** @type {(tokens: Token[], at: number, text: string) => number} The next `text` outside brackets, or the closing token. */
function find(tokens, at, text) {
  while (!tokens[at].closes && tokens[at].text !== text) at = tokens[at].end + 1;
  return at;
}

/** @type {(tokens: Token[], at: number) => number} The last token of the operand of `await`. */
function operandEnd(tokens, at) {
  while (PREFIXES.has(tokens[at].text)) at += 1;
  if (['async', 'class', 'function'].includes(tokens[at].word)) at = find(tokens, at, '{');
  while (!tokens[at].closes) {
    const { end } = tokens[at];
    const { text, space } = tokens[end + 1];
    if (text === '.' || text === '?.') at = end + 2;
    else if (/^[([`]/.test(text) || (/^(\+\+|--)/.test(text) && !space.includes('\n'))) at = end + 1;
    else return end;
  }
  return at - 1;
}

/** @type {(tokens: Token[], at: number) => number} The last token of an arrow function's expression. */
function expressionEnd(tokens, at) {
  for (let conditions = 0; ; at = tokens[at].end + 1) {
    const { text, closes } = tokens[at];
    if (text === '?') conditions += 1;
    if (text === ':') conditions -= 1;
    if (closes || text === ',' || text === ';' || conditions < 0 || beginsStatement(tokens, at)) return at - 1;
  }
}

/** @typedef {(tokens: Token[], at: number) => void} Rewrite */

/** @type {(tokens: Token[], first: number, last: number, isGenerator?: boolean) => [string, string]} */
function generatorAround(tokens, first, last, isGenerator) {
  const given = tokens.slice(first, last + 1).some(({ word }) => word === 'arguments') ? 'arguments' : '[]';
  return [`$async.${isGenerator ? 'generate' : 'run'}(function* () {`, `}.apply(this, ${given}))`];
}

/** @type {Rewrite} `async f() {…}` becomes `f() { return $async.run(function* () {…}.apply(this)) }`. */
function rewriteAsync(tokens, at) {
  const next = tokens[at + 1];
  if (next.closes || next.space.includes('\n')) return;
  const isArrow = tokens[next.end + 1].text === '=>';
  if (!isArrow && !next.word && next.text !== '*' && next.text !== '[') return;
  const first = isArrow ? next.end + 2 : tokens[find(tokens, at, '(')].end + 1;
  const isBlock = tokens[first]?.text === '{';
  if (!isArrow && !isBlock) return;
  const last = isBlock ? tokens[first].end : expressionEnd(tokens, first);
  const star = tokens.slice(at + 1, at + 3).find(({ text }) => text === '*');
  const [before, after] = generatorAround(tokens, first, last, Boolean(star));
  tokens[at].code = '';
  if (star) star.code = ' ';
  tokens[first].code = isBlock ? `{ return ${before}` : `${before} return ${tokens[first].code}`;
  tokens[last].code = isBlock ? `${after} ${tokens[last].code}` : tokens[last].code + after;
}

/** @type {Rewrite} */
function rewriteAwait(tokens, at) {
  if (tokens[at - 1]?.word === 'for') return rewriteLoop(tokens, at - 1);
  if (tokens[at + 1].text === ':') return;
  tokens[at].code = '$async.value(yield $async.wait(';
  tokens[operandEnd(tokens, at + 1)].code += '))';
}

/** @type {Rewrite} See `runtime.loop`. A label has to stay with the inner loop. */
function rewriteLoop(tokens, at) {
  const head = tokens[at + 2];
  if (head.text !== '(') return;
  const label = tokens[at - 1]?.text === ':' && tokens[at - 2];
  const isContinued =
    label && tokens.some(({ word }, index) => word === 'continue' && tokens[index + 1].text === label.text);
  const first = isContinued ? label : tokens[at];
  first.code = `for (const $loop of $async.loop()) ${first.code}`;
  tokens[at + 1].code = '';
  tokens[find(tokens, at + 3, 'of')].code += ' yield $async.wait($loop.next($loop.items ??= ';
  tokens[head.end].code += '))';
}

/** @type {Rewrite} A tool returns a plain value, but `tools.x().then(…)` needs a promise. */
function rewriteChain(tokens, at) {
  const call = find(tokens, at, '(');
  const { end } = tokens[call];
  const isChained = tokens[end + 1]?.text === '.' && /^(then|catch|finally)$/.test(tokens[end + 2].text);
  if (!isChained || tokens[end + 3].text !== '(' || operandEnd(tokens, at) < call) return;
  const [before, after] = generatorAround(tokens, at, end);
  tokens[at].code = `${before} return tools`;
  tokens[end].code += after;
}

/** @type {Rewrite} */
function refuseImport(tokens, at) {
  if (tokens[at + 1].text !== ':') throw new SyntaxError(`cannot import: ${ABSENT}`);
}

/** @param {Token} token */
const isNumber = ({ text }) => /^\.?\d/.test(text);

/** @param {Token} token A long integer becomes a BigInt, and a template checks its values. */
function rewriteLiteral(token) {
  const { text } = token;
  if (isNumber(token) && !text.endsWith('n')) {
    const value = numberOf(text.replaceAll('_', ''));
    if (typeof value === 'bigint') token.code += 'n';
    if (value instanceof LongFraction) roundedLiterals.add(+value.digits).add(-value.digits);
  }
  if (text.endsWith('${')) token.code += '$exact((';
  if (text[0] === '}' && text.length > 1) token.code = `))${token.code}`;
}

/** @type {Rewrite} */
function rewriteDivision(tokens, at) {
  const next = tokens[at + 1];
  if (next.closes || (isNumber(next) && next.code === next.text)) return;
  const assigns = next.text === '=';
  tokens[assigns ? at + 1 : at].code += ' $divisor(';
  tokens[assigns ? expressionEnd(tokens, at + 2) : operandEnd(tokens, at + 1)].code += ')';
}

/** @type {Rewrite} Checks the product or the value that `+` appends to a string. */
function rewriteJoin(tokens, at) {
  if (!/['"`]$/.test(tokens[at - 1]?.text) || tokens[at + 1].closes) return;
  let last = operandEnd(tokens, at + 1);
  while (['*', '/', '%'].includes(tokens[last + 1].text))
    last = operandEnd(tokens, last + (tokens[last + 2].text === '*' ? 3 : 2));
  tokens[at].code += ' $exact(';
  tokens[last].code += ')';
}

const REWRITES = new Map([
  ['async', rewriteAsync],
  ['await', rewriteAwait],
  ['import', refuseImport],
  ['tools', rewriteChain],
]);

/** @param {Token[]} tokens Returns the first token of the last statement, unless that is a declaration. */
function lastStatement(tokens) {
  let first = 0;
  let followsBlock = false;
  for (let at = 0; !tokens[at].closes; at = tokens[at].end + 1) {
    const { text, space } = tokens[at];
    const previous = tokens[at - 1]?.text;
    const isNew = previous === ';' || (followsBlock && space !== '' && /^[([`]/.test(text));
    if (at > 0 && text !== ';' && (isNew || beginsStatement(tokens, at))) first = at;
    followsBlock = text === '{' && [')', '=>', 'catch', 'else', 'finally'].includes(previous);
  }
  return ['async', 'class', 'function', 'let'].includes(tokens[first].word) ? undefined : tokens[first];
}

/** @type {(source: string, names: string[]) => Function} The result takes the globals, and returns a generator. */
function compile(source, names) {
  const tokens = tokenize(source);
  const expectsBigInt = tokens.some((token) => token.word === 'BigInt' || (isNumber(token) && token.text.endsWith('n')));
  tokens.forEach(rewriteLiteral);
  // From the end, so that an outer construct wraps the finished inner ones.
  for (let at = tokens.length - 1; at >= 0; at -= 1) {
    if (tokens[at].text === '/' && !expectsBigInt) rewriteDivision(tokens, at);
    if (tokens[at].text === '+') rewriteJoin(tokens, at);
    REWRITES.get(tokens[at].word)?.(tokens, at);
  }
  /** @param {Token} [returned] */
  const evaluate = (returned) => {
    const body = tokens.map((token) => token.space + (token === returned ? ';$last = ' : '') + token.code);
    return new Function(`{ ${names.join()} }, $last`, `return function* () { ${body.join('')}\n;return $last }()`);
  };
  try {
    return evaluate(lastStatement(tokens));
  } catch {
    // The last statement is no expression, or the snippet has a mistake, which this reports.
    return evaluate();
  }
}
