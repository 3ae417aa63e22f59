"""Finds the environment variables that a program sets for the libraries that it imports afterwards."""

import ast
from collections.abc import Iterator

from manes._program.providers import PROVIDERS

from manes_program.sources import Sources


def before_imports(sources: Sources) -> Iterator[tuple[str, str | None, bool]]:
    """Yields each name, its value unless that is computed or conditional, and whether it is only a default."""
    for file, outline in sources.outlines.items():
        if "environ" not in outline.attributes | outline.globals:
            continue
        nodes = list(ast.walk(outline.tree))
        last = max((each.lineno for each in nodes if isinstance(each, ast.Import | ast.ImportFrom)), default=0)
        for node in nodes:
            if isinstance(node, ast.stmt) and (file != sources.source or node.lineno < last):
                for name, value, is_default in _settings(node):
                    if isinstance(name, ast.Constant) and name.value not in PROVIDERS["key_variables"]:
                        known = str(value.value) if isinstance(value, ast.Constant) and not node.col_offset else None
                        if node.lineno < last or not _is_in_function(node, outline.tree):
                            yield str(name.value), known, is_default


def _is_in_function(node: ast.stmt, tree: ast.Module) -> bool:
    kinds = ast.FunctionDef | ast.AsyncFunctionDef | ast.ClassDef
    return any(isinstance(each, kinds) and each.lineno <= node.lineno <= (each.end_lineno or 0) for each in tree.body)


def _settings(node: ast.stmt) -> Iterator[tuple[ast.expr | None, ast.expr, bool]]:
    match node:
        case ast.Assign(targets, value):
            items = (each for each in targets if isinstance(each, ast.Subscript) and _is_environ(each.value))
            yield from ((each.slice, value, False) for each in items)
        case ast.Expr(ast.Call(ast.Attribute(owner, "setdefault"), [name, value])) if _is_environ(owner):
            yield name, value, True
        case ast.Expr(ast.Call(ast.Attribute(owner, "update"), given, named)) if _is_environ(owner):
            yield from ((ast.Constant(each.arg), each.value, False) for each in named if each.arg)
            for table in (each for each in given if isinstance(each, ast.Dict)):
                yield from ((key, each, False) for key, each in zip(table.keys, table.values, strict=True))


def _is_environ(node: ast.expr) -> bool:
    return ast.unparse(node).rpartition(".")[2] == "environ"
