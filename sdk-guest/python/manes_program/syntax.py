"""Small questions about syntax trees."""

import ast
from collections.abc import Iterator
from typing import Any

Function = ast.FunctionDef | ast.AsyncFunctionDef


def last_name(node: ast.AST | None) -> str:
    """Returns ``c`` for ``c``, ``a.b.c``, ``a.c[int]`` and ``a.c(1)``."""
    match node:
        case ast.Name(name) | ast.Attribute(attr=name):
            return name
        case ast.Call(inner) | ast.Subscript(inner) | ast.Await(inner):
            return last_name(inner)
    return ""


def nodes_in(node: ast.AST) -> list[ast.AST]:
    """Returns the nodes of ``ast.walk`` without the contexts of names, and does so faster."""
    found = [node]
    for each in found:
        for field in each._fields:
            value = getattr(each, field, None)
            if type(value) is list:
                found += [item for item in value if isinstance(item, ast.AST)]
            elif field != "ctx" and isinstance(value, ast.AST):
                found.append(value)
    return found


def names_in(node: ast.AST) -> set[str]:
    """Returns the variables that a node reads."""
    names = (each for each in nodes_in(node) if isinstance(each, ast.Name))
    return {each.id for each in names if isinstance(each.ctx, ast.Load)}


def calls_in(node: ast.AST) -> Iterator[ast.Call]:
    """Yields the calls in a node, in the order of the source."""
    calls = [each for each in nodes_in(node) if isinstance(each, ast.Call)]
    yield from sorted(calls, key=lambda call: (call.lineno, call.col_offset))


def statements(body: list[ast.stmt]) -> Iterator[ast.stmt]:
    """Yields these statements and those in their blocks, but not those of inner functions."""
    for node in body:
        yield node
        if not isinstance(node, Function):
            for block in ("body", "cases", "handlers", "orelse", "finalbody"):
                yield from statements(getattr(node, block, []))


def keyword(call: ast.Call, *names: str) -> ast.expr | None:
    """Returns the argument with one of these names."""
    return next((each.value for each in call.keywords if each.arg in names), None)


def literal(node: ast.expr | None) -> Any:
    """Returns the value of a literal, or None."""
    try:
        return ast.literal_eval(node) if node else None
    except (TypeError, ValueError):
        return None


def required(function: Function) -> list[str]:
    """Returns the parameters without a default."""
    plain = function.args.posonlyargs + function.args.args
    named = zip(function.args.kwonlyargs, function.args.kw_defaults, strict=True)
    needed = plain[: len(plain) - len(function.args.defaults)]
    return [each.arg for each in [*needed, *(each for each, default in named if default is None)]]


def assigned(node: ast.AST) -> tuple[str, ast.expr] | None:
    """Returns the name and the value of an assignment to a variable."""
    match node:
        case ast.Assign([ast.Name(name), *_], value) | ast.AnnAssign(
            ast.Name(name), _, ast.expr() as value
        ):
            return name, value
    return None


def is_main_guard(node: ast.AST) -> bool:
    """Returns whether a statement is ``if __name__ == "__main__"``."""
    return isinstance(node, ast.If) and "__name__" in names_in(node.test)
