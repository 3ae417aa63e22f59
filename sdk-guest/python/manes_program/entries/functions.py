"""Plain functions that take the data of an event."""

import ast
import functools
import re
from collections.abc import Iterator
from dataclasses import replace

from manes_program.entries.classes import is_machinery
from manes_program.entries.code import Code, Entry, Rank, completed, template, unlikeness
from manes_program.syntax import Function, calls_in, is_main_guard, keyword, last_name, literal, names_in, required

_USUAL_NAMES = ("answer", "handle", "handler", "main", "run", "ask", "chat", "respond")
#: Parameters for which the data of an event is no use.
_OTHER = ("app", "args", "argv", "config", "ctx", "model_config", "state")
_ANSWERING = re.compile(
    r"(^|_)a?(agent|answer|ask|chat|crew|invoke|reply|research|respond|response|run|send_message|workflow)($|_)"
    r"|^(execute|handle|process)($|_(user_)?(input|message|query|question|request|task))|^query$"
)
_HARMLESS = ("observe", "traceable")


def find(tree: ast.Module, code: Code, parts: set[str]) -> Iterator[Entry]:
    """Yields the public functions that are no tools, nodes or helpers."""
    reads = functools.cache(names_in)
    passed = code.passed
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
        if is_decorated or node.args.args[0].arg in _OTHER:
            continue
        # A page of Streamlit or Gradio calls such a function, or is given it.
        if answers(node) and node.name not in parts and (
            entry := with_input(Entry(node.name, "a function", Rank.ANSWERING_FUNCTION), node, code)
        ):
            yield entry
        if len(needed) > len(given or "1"):
            continue
        users = [each for each in tree.body if each is not node and node.name in reads(each)]
        if node.name in passed and users:
            continue
        if users and needed and is_machinery(_annotation(node, needed[0]), code):
            continue
        if node.name in _USUAL_NAMES and (needed or not users):
            yield Entry(node.name, "a function", Rank.NAMED_FUNCTION, input=given)
        elif given and "{thread}" in given.values() and answers(node) and _runs_graph(node):
            yield Entry(node.name, "a function", Rank.CHAT_FUNCTION, input=given)
        elif needed and all(map(is_main_guard, users)) and node.name not in passed:
            rank = Rank.CALLED_FUNCTION if users else Rank.FUNCTION
            yield Entry(node.name, "a function", rank, input=given)


def _runs_graph(function: Function) -> bool:
    return not only_prints(function) and not {"ainvoke", "invoke"}.isdisjoint(map(last_name, calls_in(function)))


def only_prints(function: Function) -> bool:
    """Returns whether a function prints, and returns at most a status."""
    results = (each.value for each in ast.walk(function) if isinstance(each, ast.Return | ast.Yield | ast.YieldFrom))
    return "print" in map(last_name, calls_in(function)) and all(map(_is_status, results))


def _is_status(result: ast.expr | None) -> bool:
    if isinstance(result, ast.Dict):
        return all(literal(key) in ("error", "ok", "status", "success") for key in result.keys)
    return result is None or (isinstance(result, ast.Constant) and not isinstance(result.value, str))


def answers(function: Function) -> bool:
    """Returns whether the names of a function and of a parameter suggest that it answers a user."""
    takes_text = any(unlikeness(each.arg) < 2 or each.arg == "messages" for each in function.args.args)
    return takes_text and bool(_ANSWERING.search(function.name))


def with_input(entry: Entry, function: Function, code: Code) -> Entry | None:
    """Adds ``input`` for the parameters, unless none takes a text. The program's own call supplies the others."""
    names = [each.arg for each in function.args.args if each.arg not in ("cls", "self")]
    fields = {name: (_annotation(function, name), name in required(function)) for name in names}
    given = template({name: field for name, field in fields.items() if name not in _OTHER})
    if not given:
        return None
    examples = {}
    for call in code.calls_of[function.name]:
        placed = dict(zip(names, call.args, strict=False))
        for name in (each for each in names if fields[each][1] and each not in given):
            value = literal(placed.get(name) or keyword(call, name))
            if isinstance(value, str | int | float) and not re.search("auth|key|pass|secret|token|ur[il]", name):
                examples[name] = value
    given, steps = completed(given | examples, fields)
    is_whole = all(name in (given or ()) for name in names if fields[name][1])
    steps += tuple(f"check {name} in `input`, whose value comes from a call in the project" for name in examples)
    return replace(
        entry,
        input=None if given == {names[0]: "{text}"} else given,
        steps=steps,
        rank=entry.rank if is_whole else Rank.UNLIKELY,
    )


def _annotation(function: Function, name: str) -> str:
    found = next((each.annotation for each in function.args.args if each.arg == name), None)
    return ast.unparse(found) if found else ""
