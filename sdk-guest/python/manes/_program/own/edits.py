"""Changes the syntax tree of a file. Its text stays, and so do line numbers and ``getsource``."""

import ast
import builtins
import copy
import os
from collections.abc import Mapping
from importlib.machinery import SourceFileLoader
from typing import Any, TypedDict

#: The built-in name of the module whose ``function`` and ``variable`` an edited file calls.
HOOK = "__manes__"
#: A statement that is put in front of its function: the line of ``def``, the statement's index, and
#: whether the function keeps a copy.
Lift = tuple[int, int, bool]


class Change(TypedDict, total=False):
    """What happens to a function."""

    #: The argument for ``HOOK.function``, which becomes a decorator.
    key: int
    #: The indices of the decorators that stay above and below that one.
    above: list[int]
    below: list[int]
    is_emptied: bool


class Edits(TypedDict):
    """What happens to a file. The numbers in its keys are texts, as in JSON."""

    lifts: list[Lift]
    #: By the line of ``def``.
    functions: dict[str, Change]
    #: The code that replaces a statement, by its index in ``statements``. It may be empty.
    statements: dict[str, str]


def statements(tree: ast.Module) -> list[ast.stmt]:
    """Returns the top-level statements, with one for each name of an import."""
    found: list[ast.stmt] = []
    for node in tree.body:
        if isinstance(node, ast.Import | ast.ImportFrom):
            for name in node.names:
                found.append(one := copy.copy(node))
                one.names = [name]
        else:
            found.append(node)
    return found


def lift(tree: ast.Module, lifts: list[Lift]) -> None:
    """Moves statements from functions and from the ``__main__`` block to the top level."""
    kinds = (ast.FunctionDef, ast.AsyncFunctionDef, ast.If)
    functions = {node.lineno: node for node in tree.body if isinstance(node, kinds)}
    for line, index, stays in lifts:
        body = functions[line].body
        tree.body.insert(tree.body.index(functions[line]), body[index])
        if not stays:
            body[index] = _parse("pass", body[index])


def apply(tree: ast.Module, edits: Edits) -> ast.Module:
    """Changes a tree, and returns it. Each statement keeps its index."""
    lift(tree, edits["lifts"])
    tree.body = statements(tree)
    for index, code in edits["statements"].items():
        tree.body[int(index)] = _parse(code or "pass", tree.body[int(index)])
    pending: list[ast.AST] = [*tree.body]
    while pending:
        node = pending.pop()
        if isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef):
            _change(node, edits["functions"].get(str(node.lineno), {}))
        pending += (each for each in ast.iter_child_nodes(node) if not isinstance(each, ast.expr))
    return tree


def install(hook: object, texts: Mapping[str, str], edits: Mapping[str, Edits]) -> None:
    """Makes imports apply the edits. Both tables have the paths of files as their keys."""
    real = SourceFileLoader.get_code

    def get_code(loader: SourceFileLoader, name: str) -> Any:
        if (path := os.path.normpath(loader.path)) not in edits:
            return real(loader, name)
        tree = ast.parse(texts[path].removeprefix("\ufeff"), path)
        return compile(apply(tree, edits[path]), path, "exec", dont_inherit=True)

    setattr(builtins, HOOK, hook)
    SourceFileLoader.get_code = get_code  # type: ignore[method-assign,assignment]


def _change(node: ast.FunctionDef | ast.AsyncFunctionDef, change: Change) -> None:
    if "key" in change:
        old = node.decorator_list
        node.decorator_list = [
            *(old[index] for index in change["above"]),
            _parse(f"{HOOK}.function({change['key']})", node).value,
            *(old[index] for index in change["below"]),
        ]
    if change.get("is_emptied"):
        failure = _parse(f"raise RuntimeError('`{node.name}` exists only outside')", node)
        node.body = [node.body[0], failure] if ast.get_docstring(node) else [failure]


def _parse(code: str, place: ast.stmt) -> Any:
    [statement] = ast.parse(code).body
    for node in ast.walk(statement):
        ast.copy_location(node, place)
    return statement
