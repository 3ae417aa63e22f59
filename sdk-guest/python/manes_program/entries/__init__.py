"""Finds what could get the events of an existing project, and ranks it. Nothing of the project runs."""

import ast
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

from manes_program import Problem
from manes_program.entries import commands, functions, objects, routes
from manes_program.entries.code import Code, Entry, Rank
from manes_program.outline import parse
from manes_program.packages import Installed
from manes_program.sources import Sources, walk
from manes_program.syntax import Function, is_main_guard, names_in

#: Folders whose programs are seldom the project's agent.
_ASIDE = {
    "benchmarks",
    "docs",
    "eval",
    "evals",
    "example",
    "examples",
    "notebooks",
    "scripts",
    "tools",
}
_TESTS = {"build", "test", "tests"}
_USUAL_FILES = {"__main__", "agent", "app", "crew", "graph", "main", "server"}


def find(project: Path, installed: Installed, source: str | None) -> list[dict[str, object]]:
    """Returns the fields of ``Entry`` in the host, for a source file or for all files."""
    if source:
        files = list(Sources(project, source, "__main__", installed).outlines)
        files += (project / source).parent.glob("main.py")
    else:
        files = [each for each in walk(project) if _is_source(each.relative_to(project))]
    code = Code(dict(_parsed(project, files)), installed.site)
    found = [
        replace(entry, source=name)
        for name in ([source] if source else code.trees)
        for entry in _in_file(project, name, code)
    ]

    def key(entry: Entry) -> tuple[bool, Rank, bool]:
        path = Path(entry.source)
        return not _ASIDE.isdisjoint(path.parts[:-1]), entry.rank, path.stem not in _USUAL_FILES

    keys = sorted(set(map(key, found)))
    return [vars(entry) | {"rank": keys.index(key(entry)) + 1} for entry in sorted(found, key=key)]


def _is_source(path: Path) -> bool:
    is_test = not _TESTS.isdisjoint(path.parts[:-1]) or path.name.startswith(("conftest", "test_"))
    return path.suffix == ".py" and not is_test and path.name != "setup.py"


def _parsed(project: Path, files: list[Path]) -> Iterator[tuple[str, ast.Module]]:
    for file in files:
        path = file.relative_to(project)
        try:
            yield path.as_posix(), parse(path.as_posix(), file.read_bytes())
        except Problem:
            # Another file must not take the place of a likely entry. The others count if they are imported.
            if path.stem in _USUAL_FILES and _ASIDE.isdisjoint(path.parts):
                raise


def _in_file(project: Path, name: str, code: Code) -> list[Entry]:
    tree = code.trees[name]
    scripts = list(commands.find(project, name, code))
    offered = [*objects.find(tree, code), *routes.find(tree, code), *functions.find(tree, code)]
    if commands.runs_when_imported(tree):
        # Each event would run the top level first.
        used = set().union(
            *(
                names_in(each)
                for each in tree.body
                if not isinstance(each, Function) and not is_main_guard(each)
            )
        )
        offered = [
            each
            if each.rank is Rank.NAMED_FUNCTION and each.function not in used
            else replace(each, rank=Rank.UNLIKELY)
            for each in offered
        ]
    elif scripts and sum(entry.rank is Rank.OBJECT for entry in offered) > 1:
        # The script lets several agents work together.
        offered = [
            replace(each, rank=Rank.UNLIKELY) if each.rank is Rank.OBJECT else each
            for each in offered
        ]
    if scripts and objects.reads_terminal(Code({name: tree})):
        offered = [replace(each, rank=Rank.UNLIKELY) for each in offered]
    return [*offered, *scripts]
