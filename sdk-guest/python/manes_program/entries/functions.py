"""Plain functions that take the data of an event."""

import ast
from collections.abc import Iterator

from manes_program.entries.classes import is_machinery
from manes_program.entries.code import Code, Entry, Rank, template
from manes_program.syntax import Function, is_main_guard, last_name, names_in, required

_USUAL_NAMES = ("answer", "handle", "handler", "main", "run", "ask", "chat", "respond")
#: Parameters for which the data of an event is no use.
_OTHER = ("app", "args", "argv", "config", "ctx", "model_config", "state")
_HARMLESS = ("observe", "traceable")


def find(tree: ast.Module, code: Code) -> Iterator[Entry]:
    """Yields the public functions that are no tools, nodes or helpers."""
    called = {id(node.func) for node in code.walk() if isinstance(node, ast.Call)}
    names = (node for node in code.walk() if isinstance(node, ast.Name))
    passed = {
        node.id for node in names if id(node) not in called and isinstance(node.ctx, ast.Load)
    }
    for node in tree.body:
        if not isinstance(node, Function) or node.name.startswith("_") or not node.args.args:
            continue
        needed = required(node)
        given = (
            template({name: (_annotation(node, name), True) for name in needed})
            if needed[1:] or (needed == ["messages"] and _annotation(node, "messages") != "str")
            else None
        )
        is_decorated = any(last_name(each) not in _HARMLESS for each in node.decorator_list)
        if is_decorated or node.args.args[0].arg in _OTHER or len(needed) > len(given or "1"):
            continue
        users = [each for each in tree.body if each is not node and node.name in names_in(each)]
        if node.name in passed and users:
            continue
        if users and needed and is_machinery(_annotation(node, needed[0]), code):
            continue
        if node.name in _USUAL_NAMES and (needed or not users):
            yield Entry(node.name, "a function", Rank.NAMED_FUNCTION, input=given)
        elif needed and all(map(is_main_guard, users)) and node.name not in passed:
            rank = Rank.CALLED_FUNCTION if users else Rank.FUNCTION
            yield Entry(node.name, "a function", rank, input=given)


def _annotation(function: Function, name: str) -> str:
    found = next((each.annotation for each in function.args.args if each.arg == name), None)
    return ast.unparse(found) if found else ""
