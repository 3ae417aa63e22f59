"""Finds what could get the events of an existing project, and ranks it. Nothing of the project runs."""

import ast
import re
from dataclasses import replace
from pathlib import Path

from manes_program.entries import commands, extras, functions, members, objects, routes
from manes_program.entries.code import Code, Entry, Rank
from manes_program.entries.files import File, Files
from manes_program.outline import parse
from manes_program.sources import walk
from manes_program.syntax import Function, calls_in, is_main_guard, keyword, last_name, names_in

#: Folders whose programs are seldom the project's agent.
_ASIDE = {
    "benchmarks",
    "docs",
    "eval",
    "evals",
    "evaluation",
    "example",
    "examples",
    "notebooks",
    "scripts",
    "tools",
}
_TESTS = {"build", "test", "tests"}
_USUAL_FILES = {"__main__", "agent", "app", "crew", "graph", "main", "server"}
_FRONTS = (Rank.CHAT_ROUTE, Rank.ROUTE, Rank.CONSOLE_SCRIPT, Rank.SCRIPT, Rank.WRAPPER)
_SETUP = re.compile(r"(create|init(iali.e)?|seed|setup)_(data(base)?|db|schema|tables?)|create_all|run_mcp_servers")
_CONVERSATION = re.compile(r"(conversation|history|messages)$")
#: It is added to the rank of a doubtful entry, so that one in another language wins.
_DOUBT = 100


def find(project: Path, site: Path | None, source: str | None) -> list[dict[str, object]]:
    """Returns the fields of ``Entry`` in the host, for a source file or for all files."""
    paths = [each.relative_to(project) for each in walk(project) if each.suffix == ".py"]
    named = Files(project, [*map(Path.as_posix, paths), *filter(None, [source])]).named
    if source:
        files = [named[source]]
        # These show how the program is called.
        mains = (named.get(f"{folder}main.py") for folder in files[0].folders)
        code = Code([*filter(None, mains), *files[0].loaded[::-1]], site)
    else:
        files = [named[each.as_posix()] for each in paths if _is_source(each)]
        code = Code(files, site)
    for file in files:
        # Another file must not take the place of a likely entry that has a mistake.
        path = Path(file.name)
        if not file.tree.body and (source or (path.stem in _USUAL_FILES and _ASIDE.isdisjoint(path.parts))):
            parse(file.name, (project / path).read_bytes())
    scripts, parts = list(commands.console_scripts(project)), objects.parts_of(code)
    found = [
        replace(entry, source=file.name)
        for file in files
        for entry in _in_file(file, code, list(commands.find(file, scripts)), parts)
    ]
    # Such a page usually only shows the answers of the project's server.
    found = [each for each in found if source or code.asks_model(named[each.source]) or "Streamlit" not in each.about]
    found = [replace(each, steps=each.steps + extras.steps(named[each.source])) for each in found]
    return _ranked(found, named, code)


def _ranked(found: list[Entry], files: dict[str, File], code: Code) -> list[dict[str, object]]:
    """Sorts the entries. Those that nothing tells apart share their rank, and the user chooses."""

    def doubt(entry: Entry) -> int:
        is_aside = not _ASIDE.isdisjoint(Path(entry.source).parts[:-1])
        is_sure = entry.rank in (Rank.CONSOLE_SCRIPT, Rank.CHAT_ROUTE) or code.asks_model(files[entry.source])
        return 2 * is_aside + (not is_sure or entry.rank >= Rank.FUNCTION)

    # What several objects or functions do together, only the command or the route in front of them knows.
    fronts = {files[each.source] for each in found if each.rank in _FRONTS and not doubt(each)}
    inner = [each for each in found if each.rank < Rank.ROUTE and each.rank not in _FRONTS]
    for front in sorted(fronts, key=lambda file: file.name):
        behind = [each for each in inner if files[each.source] in front.loaded[1:]]
        likeliest = [each for each in behind if each.rank == min(other.rank for other in behind)]
        if likeliest[1:] or any(each.rank is Rank.CALLED_FUNCTION or each.fields for each in likeliest):
            found = [replace(each, rank=Rank.HELD) if each in behind else each for each in found]
        own = [each for each in inner if files[each.source] in front.loaded]
        is_chat = commands.is_chat(front) or commands.is_page(front)
        if is_chat and any(_needs_chat(each, front, files[each.source]) for each in own):
            own += [each for each in inner if each.source.count("/") > front.name.count("/")]
            found = [replace(each, rank=Rank.HELD) if each in own else each for each in found]
        # The graph alone would start each turn with an empty conversation.
        found = [replace(each, rank=Rank.HELD) if each in own and _resets(each) else each for each in found]

    def key(entry: Entry) -> tuple[int, ...]:
        path, file, name = Path(entry.source), files[entry.source], entry.route or entry.function
        rivals = (files[each.source] for each in found if each.rank is entry.rank and not doubt(each))
        return (
            doubt(entry),
            entry.rank,
            entry.args == [],
            entry.rank < Rank.FUNCTION and any(file in each.loaded[1:] for each in rivals),
            path.stem not in _USUAL_FILES,
            len(path.parts),
            len(entry.steps),
            "{thread}" not in f"{entry.route}{entry.input}",
            bool(re.search("stream|async|\\.a(chat|invoke|run)$", name)),
            # `--function` cannot choose among the routes of an app.
            found.index(entry) if entry.route else 0,
        )

    keyed = sorted(((key(each), each) for each in found), key=lambda pair: pair[0])
    keys = sorted({each for each, _ in keyed})
    ranked: dict[object, dict[str, object]] = {}
    for each, entry in keyed:
        rank = keys.index(each) + 1 + _DOUBT * bool(each[0])
        marks = {"rank": rank, "is_unlikely": bool(each[0]) and not keys[0][0]}
        marks["is_declared"] = entry.rank is Rank.CONSOLE_SCRIPT
        ranked.setdefault((entry.source, entry.function, entry.route), vars(entry) | marks)
    return list(ranked.values())


def _resets(entry: Entry) -> bool:
    return any(name.endswith("history") and value == [] for name, value in (entry.input or {}).items())


def _needs_chat(entry: Entry, chat: File, home: File) -> bool:
    """Returns whether a chat for the terminal gives an entry something that the entry alone would lack."""
    function = home.definitions.get(entry.function)
    if isinstance(function, Function) and any(_CONVERSATION.search(each.arg) for each in function.args.args[1:]):
        return True
    # The top level of the entry's own file runs in any case.
    parts = (each for each in chat.tree.body if chat is not home or is_main_guard(each) or _is_main(each))
    return any(
        _SETUP.fullmatch(last_name(call))
        or last_name(call) == "SystemMessage"
        or keyword(call, "context", "deps", "run_config")
        for part in parts
        for call in calls_in(part)
    )


def _is_main(node: ast.stmt) -> bool:
    return isinstance(node, Function) and (node.name == "main" or commands.asks_for_text(ast.Module([node], [])))


def _is_source(path: Path) -> bool:
    is_test = not _TESTS.isdisjoint(path.parts[:-1]) or path.name.startswith(("conftest", "test_"))
    return path.suffix == ".py" and not is_test and path.name != "setup.py"


def _in_file(file: File, code: Code, scripts: list[Entry], parts: set[str]) -> list[Entry]:
    tree = file.tree
    code.prefer(file.loaded[::-1])
    offered = [*routes.find(file, code), *functions.find(tree, code, parts), *objects.find(tree, code, parts)]
    if code.asks_model(file) or len(code.files) == 1:
        made = list(members.find(file, code))
        # An object's method at the top level is work too, whatever its name.
        tops = (each for each in tree.body if isinstance(each, ast.Assign | ast.Expr))
        called = {ast.unparse(call.func) for each in tops for call in calls_in(each)}
        offered += made if called.isdisjoint(each.function for each in made) else []
    if commands.runs_when_imported(tree):
        # Each event would run the top level first.
        used = set().union(
            *(names_in(each) for each in tree.body if not isinstance(each, Function) and not is_main_guard(each))
        )
        offered = [
            each
            if each.rank is Rank.NAMED_FUNCTION and each.function not in used
            else replace(each, rank=Rank.UNLIKELY)
            for each in offered
        ]
    elif scripts and sum(entry.rank is Rank.OBJECT for entry in offered) > 1:
        # The script lets several agents work together.
        offered = [replace(each, rank=Rank.UNLIKELY) if each.rank is Rank.OBJECT else each for each in offered]
    if any(each.rank in _FRONTS for each in scripts):
        # Only a command's result has what is printed.
        mute = {each.name for each in tree.body if isinstance(each, Function) and functions.only_prints(each)}
        offered = [
            replace(each, rank=max(each.rank, Rank.FUNCTION)) if each.function in mute else each for each in offered
        ]
    if commands.is_page(file) or (scripts and objects.reads_terminal(Code([file]))):
        offered = [replace(each, rank=Rank.UNLIKELY) for each in offered]
    return [*offered, *scripts]
