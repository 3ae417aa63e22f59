// Guesses what a program needs to keep between the events of a thread.

import { declaredBy, valueOf } from './names.js';
import { appServedBy } from './routes.js';
import { asksLines } from './scripts.js';
import { around, dotted, isCall, isFunction, isMember, keyOf } from './syntax.js';

/** @typedef {import('./syntax.js').Node} Node */

/** Packages that keep data in a file of the project. */
const IN_FILES =
  /^(@electric-sql\/pglite|@libsql\/client|keyv-file|libsql|lowdb|node-json-db|node-persist)\b|^[^.].*\bsqlite3?$|^sqlite3?$/;
/** A later command expects the files that an earlier one has written. */
const SHELLS = /^((node:)?child_process|cross-spawn|execa|shelljs|zx)$/;
const OF_CONVERSATION = /(chat|conversation|history|memory|message|session|turn)s?$/i;
/** Objects of libraries that hold a conversation. */
const HISTORIES = /^(startChat|chats|Buffer\w*Memory|\w*ChatMessageHistory)$/;
const CHANGING = /^(add|delete|push|set|splice|unshift)$/;

/** @type {(node: Node) => Node} Returns what a node changes. */
function targetOf(node) {
  if (node.type === 'AssignmentExpression')
    return isMember(node.left) ? node.left.object : node.left;
  return isCall(node) && CHANGING.test(keyOf(node.callee) ?? '') ? node.callee.object : undefined;
}

/** @type {(module: import('./modules.js').Module) => Node[]} Returns the nodes in functions that change a collection of the module, or an object's conversation. */
function changesIn({ nodes }) {
  const declared = new Map(nodes[0]?.body.flatMap(declaredBy));
  /** @type {(value: Node) => boolean} */
  const isCollection = (value) =>
    /^(Array|Object)Expression$/.test(value?.type) || /^(Map|Set)$/.test(value?.callee?.name);
  return nodes.filter((node) => {
    const target = targetOf(node);
    if (target?.object?.type === 'ThisExpression')
      return OF_CONVERSATION.test(keyOf(target) ?? target.property.id?.name);
    const changer = target && around(node).find(isFunction);
    if (!changer) return false;
    const value = valueOf(target);
    if (isCollection(declared.get(dotted(target)))) return true;
    // It may also belong to another module, or to the function that starts the server.
    return (
      OF_CONVERSATION.test(dotted(target)) &&
      isCollection(value) &&
      !around(value).includes(changer)
    );
  });
}

/** @type {(modules: import('./modules.js').Module[], names: string[], entry: string) => string[]} Returns the key `keep`. */
export function keptBy(modules, names, entry) {
  const paths = modules.flatMap(({ links }) => [...links.keys()]);
  const isChat = modules.some(asksLines);
  const readsBack = [/^(write|append)(File|Json)/, /^read(File|Json)/].every((pattern) =>
    names.some((name) => pattern.test(name)),
  );
  const hasFiles = readsBack || paths.some((path) => IN_FILES.test(path) || SHELLS.test(path));
  const hasVariables =
    entry === '__main__' && !appServedBy(modules[0])
      ? isChat
      : modules.flatMap(changesIn).length > 0 || names.some((name) => HISTORIES.test(name));
  return [...(hasVariables ? ['variables'] : []), ...(hasFiles ? ['files'] : [])];
}

/** @type {(modules: import('./modules.js').Module[]) => string[]} Returns the names of the lasting variables that a turn seems to change. */
export function changedBy(modules) {
  const ofChats = modules.flatMap(({ nodes }) => nodes.flatMap((node) => targetOf(node) ?? []));
  const names = (/** @type {Node[]} */ targets) => targets.map((target) => keyOf(target) ?? dotted(target));
  const lasting = names(modules.flatMap(changesIn).map(targetOf));
  return [...new Set([...names(ofChats).filter((name) => OF_CONVERSATION.test(name)), ...lasting])].filter(Boolean);
}
