"""The key ``function``, which is an expression in the program's source module."""

import ast
import functools
import symtable
from types import ModuleType
from typing import Any

#: The variable of the module that holds what the expression has created, so that ``keep`` finds it.
_HOLDER = "<function>"


def is_path(function: str) -> bool:
    """Returns whether it only names something, as ``app.graph`` and the factory ``make()`` do."""
    return all(name.isidentifier() for name in function.removesuffix("()").split("."))


def is_factory(function: str) -> bool:
    """Returns whether Manes makes the call, and so can pass LangGraph's config."""
    return is_path(function) and function.endswith("()")


def parse(function: str) -> ast.expr:
    """Returns the syntax tree, or raises a SyntaxError."""
    # The parser alone accepts an `await` outside a function.
    compile(function.strip(), "function", "eval")
    return ast.parse(function.strip(), mode="eval").body


def names(function: str) -> set[str]:
    """Returns the global and built-in names that it reads."""
    tables = [symtable.symtable(function.strip(), "function", "eval")]
    for table in tables:
        tables.extend(table.get_children())
    symbols = [each for table in tables for each in table.get_symbols() if each.is_global()]
    assigned = {each.get_name() for each in symbols if each.is_assigned()}
    return {each.get_name() for each in symbols} - assigned


def evaluate(function: str, module: ModuleType) -> Any:
    """Returns its value. It does not call a factory."""
    if is_path(function):
        return functools.reduce(getattr, function.removesuffix("()").split("."), module)
    node, attributes = parse(function), list[str]()
    while isinstance(node, ast.Attribute):
        attributes.insert(0, node.attr)
        node = node.value
    # It counts as the program's own code, but has no line in the file.
    for part in ast.walk(node):
        if hasattr(part, "lineno"):
            vars(part).update(lineno=0, end_lineno=0, col_offset=0, end_col_offset=0)
    code = compile(ast.Expression(node), module.__file__ or "", "eval")
    return functools.reduce(getattr, attributes, hold(eval(code, vars(module)), module))


def hold(value: object, module: ModuleType) -> Any:
    """Makes a value a part of the module's state, and returns it."""
    vars(module)[_HOLDER] = value
    return value
