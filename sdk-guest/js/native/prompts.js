// Libraries for questions wait for single keys of a terminal. Here, their functions take a line of the event instead.

import { stripVTControlCharacters } from 'node:util';
import { Reject } from '../errors.js';
import { answerTo, Interface } from '../program/node/readline.js';
import { stdout } from '../program/stdio.js';

/** @typedef {Record<string, any>} Question The libraries have different names for its fields. */
/** @typedef {{ hint: string, parse: (line: string) => unknown }} Form `parse` returns undefined for a wrong answer. */

const MENU = /^(autocomplete|expand|list|rawlist|select)$/;

/** @type {(question: Question, library: string) => Form} */
function menuOf(question, library) {
  /** @type {Array<{ label: string, value: unknown }>} */
  const choices = [...(question.choices ?? question.options)].flatMap((given, index) => {
    const choice = typeof given === 'object' ? given : { name: given };
    if (choice.disabled || (choice.type ?? choice.role) === 'separator') return [];
    const { label, title, message, name, value = library === 'prompts' ? index : name } = choice;
    return {
      label: stripVTControlCharacters(String(label ?? title ?? message ?? name ?? value)),
      value: library === 'enquirer' ? (name ?? value) : value,
    };
  });
  return {
    hint: choices.map(({ label }, index) => `\n${index + 1}. ${label}`).join(''),
    parse(line) {
      const named = choices.find(({ label }) => label.toLowerCase() === line.toLowerCase());
      return (named ?? choices[Number(line) - 1])?.value;
    },
  };
}

/** @type {(question: Question, library: string) => Form} */
function formOf(question, library) {
  const { type, message, initial, initialValue, defaultValue } = question;
  const usual = question.default ?? initial ?? initialValue ?? defaultValue ?? '';
  if (/^(input|text)$/.test(type)) return { hint: '', parse: (line) => line || usual };
  if (/^(number|numeral)$/.test(type))
    return { hint: '', parse: (line) => (line && isFinite(+line) ? +line : undefined) };
  if (/^(confirm|toggle)$/.test(type)) {
    return {
      hint: ' (yes/no)',
      parse: (line) => (/^(y|yes|n|no)$/i.test(line) ? /^y/i.test(line) : undefined),
    };
  }
  if (MENU.test(type) && (question.choices ?? question.options)) return menuOf(question, library);
  throw new Reject(`an event cannot answer a question of the type ${type}: ${message}`);
}

/** @type {(question: Question, library: string, answers?: object) => Promise<unknown>} */
async function ask(question, library, answers) {
  if (!stdout.isResult) return new Promise(() => {});
  const { hint, parse } = formOf(question, library);
  const { message = question.name, filter, validate } = question;
  const prompt = `${await message}${hint}`;
  for (;;) {
    let value = parse(await new Interface().question(prompt));
    /** @type {any} */
    let verdict = false;
    if (value !== undefined) {
      if (filter && library === 'inquirer') value = await filter(value, answers);
      verdict = typeof validate === 'function' ? await validate(value, answers) : undefined;
      if (library === 'clack' ? !verdict : (verdict ?? true) === true) return value;
    }
    stdout.write(`${verdict?.message ?? (verdict || prompt)}\n`);
  }
}

/** @type {(library: string) => (questions: any, known?: object) => Promise<object>} Asks a list of named questions. */
const askingAll = (library) => async (questions, known) => {
  /** @type {Record<string, unknown>} */
  const answers = library === 'inquirer' ? { ...known } : {};
  const list =
    Array.isArray(questions) || typeof questions.name === 'string'
      ? [questions].flat()
      : Object.entries(questions).map(([name, question]) => ({ name, ...question }));
  for (const given of list) {
    const question = { type: 'input', when: true, ...given };
    const before = library === 'prompts' ? [Object.values(answers).at(-1), answers] : [answers];
    const isDue = () => question.when && question.type && !question.skip;
    for (const key of ['when', 'type', 'skip', 'message', 'choices', 'default', 'initial']) {
      if (typeof question[key] === 'function' && (key === 'skip' || isDue()))
        question[key] = await question[key](...before);
    }
    if (!isDue() || (question.name in answers && !question.askAnswered)) continue;
    const value = await ask(question, library, answers);
    const finish = library === 'prompts' ? question.format : question.result;
    answers[question.name] = finish ? await finish(value, answers) : value;
  }
  return answers;
};

/** @type {(library: string, types: string) => Record<string, Function>} Returns a function for each type of question. */
const askingEach = (library, types) =>
  Object.fromEntries(
    types
      .split(' ')
      .map((type) => [type, (/** @type {Question} */ given) => ask({ ...given, type }, library)]),
  );

const OF_INQUIRER = askingEach(
  'inquirer',
  'checkbox confirm editor expand input number password rawlist search select',
);

/** @type {(real: any, parts: object) => object} The module and its default export both get the parts. */
const withParts = (real, parts) => ({
  ...real,
  ...parts,
  ...(real.default && { __esModule: true, default: { ...real.default, ...parts } }),
});

/** @type {Record<string, (real: any) => unknown>} */
const LIBRARIES = {
  '@clack/prompts': (real) =>
    withParts(real, askingEach('clack', 'confirm multiselect password select text')),
  '@inquirer/prompts': (real) => withParts(real, OF_INQUIRER),
  ...Object.fromEntries(
    Object.entries(OF_INQUIRER).map(([type, asking]) => [
      `@inquirer/${type}`,
      (/** @type {object} */ real) => ({ ...real, __esModule: true, default: asking }),
    ]),
  ),
  enquirer: (real) =>
    Object.defineProperty(real, 'prompt', { value: askingAll('enquirer'), enumerable: true }),
  inquirer(real) {
    const prompt = askingAll('inquirer');
    return withParts(real, { prompt, createPromptModule: () => prompt, registerPrompt() {} });
  },
  prompts: (real) => Object.assign(askingAll('prompts'), real, { prompt: askingAll('prompts') }),
  'prompt-sync':
    () =>
    (/** @type {Question} */ { history = { save() {} } } = {}) => {
      /** @type {(given?: any, usual?: any) => string} */
      const prompt = (given = '', usual = given.value ?? '') =>
        answerTo(given.ask ?? given) || (typeof usual === 'string' ? usual : (usual.value ?? ''));
      return Object.assign(prompt, { history });
    },
};

/** @type {(file: string, exports: unknown) => unknown} Returns what the program gets for a library's main module. */
export function withLinePrompts(file, exports) {
  const [, name = ''] =
    file.match(/.*node_modules\/((?:@[^/]+\/)?[^/]+)\/(?:.*\/)?(?:index|inquirer)\.\w+$/) ?? [];
  return Object.hasOwn(LIBRARIES, name) ? LIBRARIES[name](exports) : exports;
}
