"""Finds the strings that a file uses as paths. A key such as ``"data"`` must not name a folder."""

import ast
import re
from collections import defaultdict
from collections.abc import Iterator

from manes_program.syntax import nodes_in

_TAKES_PATHS = re.compile(
    r"(Path|Loader|Reader|\b(path\.\w+|joinpath|with_name|open|listdir|scandir|walk|[ir]?glob)"
    r"|^join|^files|resources\.files)$"
)
_HOLDS_FOLDER = re.compile(r"(^|_)(dir|directory|folder)$", re.I)
_FILE_PATTERN = re.compile(r"[^\s:]+/\*[^\s/]*\.\w+")


def used_in(tree: ast.AST) -> set[str]:
    """Returns the paths and parts of paths, with ``*`` for what is computed."""
    variables: dict[str, list[ast.AST]] = defaultdict(list)
    pending: list[ast.AST] = []
    for node in nodes_in(tree):
        for name, value in _bindings(node):
            (pending if _HOLDS_FOLDER.search(name) else variables[name]).append(value)
        match node:
            case ast.BinOp(left, ast.Div(), right):
                pending += [left, right]
            case ast.Call(function, given, named) if _TAKES_PATHS.search(ast.unparse(function)):
                pending += [*given, *(each.value for each in named)]
            case _ if _FILE_PATTERN.fullmatch(_pattern(node)):
                pending.append(node)
    found = set()
    while pending:
        match node := pending.pop():
            case ast.Name(name) | ast.Attribute(attr=name):
                pending += variables.pop(name, [])
            case ast.Call(ast.Attribute(template, "format")):
                pending.append(template)
            case ast.Call(ast.Attribute(attr="get" | "getenv"), [_, default]):
                pending.append(default)
            case ast.IfExp(_, one, other):
                pending += [one, other]
            case ast.Call() | ast.Subscript() | ast.Dict():
                pass
            case _:
                found.add(_pattern(node))
                pending += ast.iter_child_nodes(node)
    return found


def _bindings(node: ast.AST) -> Iterator[tuple[str, ast.AST]]:
    match node:
        case (
            ast.Assign([target, *_], value)
            | ast.AnnAssign(target, _, ast.expr() as value)
            | ast.For(target, value)
            | ast.comprehension(target, value)
        ):
            yield ast.unparse(target).rpartition(".")[2], value
        case ast.keyword(str(name), value):
            yield name, value
        case ast.arguments(args=parameters, defaults=defaults):
            yield from zip((each.arg for each in parameters[::-1]), defaults[::-1], strict=False)


def _pattern(node: ast.AST) -> str:
    match node:
        case ast.Constant(str(text)):
            return re.sub(r"\{\w*\}|%s", "*", text)
        case ast.JoinedStr(parts):
            return "".join(map(_pattern, parts))
    return "*"
