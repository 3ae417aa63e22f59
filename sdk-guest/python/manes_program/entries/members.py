"""The graphs and agents that objects of the project's own classes hold, and the methods that take a text."""

import ast
import re
from collections.abc import Iterator

from manes_program.entries import functions, objects
from manes_program.entries.code import Code, Entry, Rank, variables
from manes_program.entries.files import File
from manes_program.syntax import Function, calls_in, last_name, names_in, required

_RUNNING = re.compile(r"a?(invoke|stream|run)(_\w+)?|kickoff(_async)?")
#: The ends of the names of classes that only serve an agent.
_SERVING = re.compile(r".*(LLM|Memory|Middleware|Model|Node|Provider|Tool)s?")


def find(file: File, code: Code) -> Iterator[Entry]:
    """Yields the members of the objects that a file has, or that an expression in it can make."""
    for owner, kind in _owners(file, code).items():
        if any(_SERVING.fullmatch(name) for name in [kind.name, *map(last_name, kind.bases)]):
            continue
        methods = code.methods(kind)
        held = objects.held_by(kind, code)
        for name, method in methods.items():
            runs = bool(held) and _runs(name, methods, set())
            is_public = not name.startswith("_") and name not in code.passed_members
            if is_public and (runs or functions.answers(method)):
                rank = Rank.WRAPPER if runs else Rank.METHOD
                entry = functions.with_input(Entry(f"{owner}.{name}", "a method", rank), method, code)
                yield from [entry] if entry else []
        for member, call in held.items():
            yield objects.entry(f"{owner}.{member}", call, Rank.HELD, code)


def _owners(file: File, code: Code) -> dict[str, ast.ClassDef]:
    """Returns an expression for an object of each class. The program's own call knows the arguments best."""
    scope = variables(file.tree.body)
    known = {*scope, *(local.partition(".")[0] for local, _, _ in file.imports)}
    known |= {getattr(each, "name", "") for each in file.tree.body}
    found = {
        each: f"{each.name}()"
        for each in file.tree.body
        if isinstance(each, ast.ClassDef) and not _needs_arguments(each, code)
    }
    for call in file.calls[::-1]:
        kind = code.definitions.get(last_name(call))
        if isinstance(kind, ast.ClassDef) and (call.args or call.keywords):
            made = _inlined(call, file, known)
            # A literal could be a credential, and the manifest is recorded.
            if names_in(made) <= known and not _may_have_secret(made):
                found[kind] = ast.unparse(made)
    for name, value in scope.items():
        kind = code.definitions.get(last_name(value))
        if isinstance(value, ast.Call) and isinstance(kind, ast.ClassDef):
            found[kind] = name
    return {owner: kind for kind, owner in found.items()}


def _inlined(call: ast.Call, file: File, known: set[str]) -> ast.Call:
    """Replaces the local variables among the arguments with their values."""

    def value(given: ast.expr) -> ast.expr:
        is_local = isinstance(given, ast.Name) and given.id not in known
        return file.values.get(last_name(given), given) if is_local else given

    named = [ast.keyword(each.arg, value(each.value)) for each in call.keywords]
    return ast.Call(call.func, list(map(value, call.args)), named)


def _may_have_secret(call: ast.Call) -> bool:
    """Only names of variables and of models pass. The value of a page's widget is of no use either."""
    text = re.sub(r"(getenv\(|environ\.get\(|environ\[|model\w*=)'[\w.:/-]*'", "", ast.unparse(call))
    return bool(re.search(r"""['"]|\bst\.|\bawait\b""", text))


def _needs_arguments(kind: ast.ClassDef, code: Code) -> bool:
    if "ABC" in map(last_name, kind.bases):
        return True
    if constructor := code.methods(kind).get("__init__"):
        return len(required(constructor)) > 1
    if code.checks_fields(kind.name):
        return any(needed for _, needed in code.fields(kind.name).values())
    # The constructor of a library's class is unknown.
    return bool(kind.bases)


def _runs(name: str, methods: dict[str, Function], seen: set[str]) -> bool:
    """Returns whether a method runs a graph or an agent, also through other methods."""
    seen.add(name)
    for call in calls_in(methods[name]):
        match call.func:
            case ast.Attribute(ast.Name("self"), other) if other in methods:
                if other not in seen and _runs(other, methods, seen):
                    return True
            case ast.Attribute(owner, method) if _RUNNING.fullmatch(method):
                if not re.search("asyncio|llm|model|subprocess|tool", last_name(owner)):
                    return True
    return False
