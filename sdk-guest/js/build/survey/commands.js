// Finds the arguments with which a script takes a text, or starts its chat.

import { likeliest } from './inputs.js';
import { loadedBy } from './modules.js';
import { constantOf, fieldOf, originOf, valueOf } from './names.js';
import { asksLines } from './scripts.js';
import { around, isCall, isMember, keyOf, textOf } from './syntax.js';

/** @typedef {import('./syntax.js').Node} Node */

/** The commands that talk to an agent, the likeliest first. The program's own one has no name. */
const COMMANDS = ['chat', 'interactive', 'repl', '', 'ask', 'run', 'agent', 'query', 'start'];

/** @type {(call: Node) => string} */
const methodOf = ({ callee }) => keyOf(callee) ?? '';

/** @type {(call: Node) => string} Names the command to which a call of commander or yargs belongs. */
function commandOf(call) {
  const chain = new Set([call]);
  for (const link of chain)
    if (isCall(link) && isMember(link.callee)) chain.add(valueOf(link.callee.object));
  const builders = around(call).filter((outer) => outer.callee?.end < call.start);
  const made = [...chain, ...builders].find((link) => isCall(link) && methodOf(link) === 'command');
  const name = constantOf((made ?? [...chain].at(-1)).arguments?.[0])?.match(/^[\w:-]+/)?.[0] ?? '';
  return made || COMMANDS.includes(name) ? name : '';
}

/** @type {(call: Node) => string[]} */
function optionsOf(call) {
  const first = valueOf(call.arguments[0]);
  if (/^(requiredOption|options?)$/.test(methodOf(call)))
    return first?.properties?.map(keyOf) ?? constantOf(first)?.match(/(?<=--|^)\w[\w-]+/) ?? [];
  const table = originOf(call.callee).endsWith(':parseArgs') && valueOf(fieldOf(first, 'options'));
  return table?.properties?.map(keyOf) ?? [];
}

/** @type {(node: Node) => boolean} Whether it is the word with which a user leaves a chat. */
const isFarewell = (node) =>
  /^[/.:]?(bye|exit|quit)$/.test(textOf(node) ?? '') &&
  !(isCall(node.parent) && /^(on|once)$/.test(methodOf(node.parent)));

/** @type {(main: import('./modules.js').Module) => string[] | undefined} Without `args`, the text is the only argument. */
export function argsOfScript(main) {
  const modules = loadedBy(main);
  const parsers = modules.filter(({ text }) =>
    /process\.argv(?!\[1\])|\bparseArgs\b|['"](cac|commander|yargs)\b/.test(text),
  );
  if (parsers.length === 0) return undefined;
  const nodes = parsers.flatMap((module) => module.nodes);
  const all = nodes.filter(isCall);
  const commands = all.filter((call) => /^(action|command)$/.test(methodOf(call))).map(commandOf);
  const command = COMMANDS.find((name) => commands.includes(name)) ?? '';
  const words = command ? [command] : [];
  const calls = all.filter((call) => commandOf(call) === command);
  const options = calls.flatMap(optionsOf);
  const option = likeliest(options);
  const places = calls
    .filter((call) => /^(arguments?|command)$/.test(methodOf(call)))
    .flatMap((call) => constantOf(call.arguments[0])?.match(/[<[]/g) ?? []);

  // Only the chat remembers the conversation, but it may insist on a real terminal.
  const chats =
    modules.some(asksLines) &&
    modules.some((module) => module.nodes.some(isFarewell)) &&
    !modules.some(({ text }) => /!(process\.)?(stdin|input)\.isTTY/.test(text));
  const isNeeded =
    places.includes('<') || calls.some((call) => methodOf(call) === 'requiredOption');
  if (chats && !isNeeded) {
    const compared = nodes.filter(({ parent }) => /^(Binary|Switch|Call)/.test(parent?.type));
    const known = [...options.map((name) => `--${name}`), ...compared.map(textOf)];
    const mode = known.find((word) => /^(--)?(chat|interactive|repl)$/.test(word ?? ''));
    return mode && mode !== command ? [...words, mode] : words;
  }
  if (option && !places.includes('<')) return [...words, `--${option}={text}`];
  if (places.length > 0) return [...words, '{text}'];
  return commands.length > 0 && modules.some(asksLines) ? words : undefined;
}
