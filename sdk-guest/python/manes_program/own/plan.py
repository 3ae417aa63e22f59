"""What the guest and the host get to know about a program's own tools."""

import ast
import json
import os
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from manes._program.own import rules

from manes_program import Problem
from manes_program.own import process, tools
from manes_program.own.division import Division, no_edits
from manes_program.own.review import Review
from manes_program.own.tools import Candidate
from manes_program.packages import Installed
from manes_program.sources import Sources
from manes_program.syntax import Function, calls_in, last_name

#: Functions that call their argument.
_CALLING = ("map", "run_in_executor", "submit", "to_thread")


def wanted() -> tuple[list[str], list[str]]:
    """Returns the names in the agent's ``own/`` rules, and ``outside.names``."""
    patterns, entries = (
        os.environ.get(name) or "[]" for name in ("MANES_OWN_RULES", "MANES_OUTSIDE")
    )
    return json.loads(patterns), json.loads(entries)


class Plan:
    """The edits of the program in the sandbox. There are none unless the manifest asks for them."""

    def __init__(self, sources: Sources) -> None:
        self._sources = sources
        self._patterns, entries = wanted()
        found = tools.find(
            {file: each.tree for file, each in sources.outlines.items()}, self._patterns
        )
        self._division = division = Division(sources, found, entries) if entries else None
        if division:
            review = Review(division)
            if problems := list(dict.fromkeys(review.problems())):
                raise Problem("\n".join(problems))
            print(*review.lines(self._patterns), sep="\n")
            found = [each for each in found if _is_in_sandbox(each, division)]
        self.edits = division.inner_edits if division else no_edits()
        self._outside = division.functions if division else []
        taken = {each.name for each in self._outside}
        if twin := next((each for each in found if each.is_tool and each.name in taken), None):
            raise Problem(
                f"own/{twin.name} is both a tool in the sandbox and a function outside; rename one"
            )
        taken |= {each.name for each in found if each.is_tool}
        self._inside = [
            each for each in found if each.is_tool or each.name in {*self._patterns} - taken
        ]
        self._abouts = [
            self._about(each, is_outside=True) for each in (division.stubs if division else [])
        ]
        # A process with variables gets the calls of all unknown names, because it may have a toolkit.
        self._judges_answers = not (division and division.variables)
        self._wrap()

    def _wrap(self) -> None:
        # A tool without a rule has to tell its model about the denial of a function that it calls.
        wraps_all = self._division or not all(each.is_tool for each in self._inside)
        for each in self._inside:
            if wraps_all or rules.cover(self._patterns, each.name):
                self.edits[each.file]["functions"][str(each.node.lineno)] = {
                    "key": len(self._abouts),
                    "above": list(range(len(each.node.decorator_list))),
                    "below": [],
                }
                self._abouts.append(self._about(each, is_outside=False))

    def for_guest(self) -> dict[str, Any] | None:
        """Returns the argument of ``manes._program.own.setup.install``."""
        if not self._patterns and not self._division:
            return None
        outside = {each.name for each in self._outside}
        return {
            "rules": self._patterns,
            "has_process": bool(self._division),
            "known": sorted(outside | {each.name for each in self._inside if each.is_tool}),
            "plain": sorted({each.name for each in self._inside if not each.is_tool}),
            "written": sorted({*tools.dispatched(self._nodes(), [])} & {*self._patterns}),
            "exact": [
                name for name in self._patterns if "*" not in name and name not in outside and self._judges_answers
            ],
            "functions": self._abouts,
            "edits": {self._path(file): self.edits[file] for file in sorted(self.edits)},
        }

    def for_host(self, installed: Installed) -> dict[str, Any]:
        """Returns the content of the file ``OUTPUT.own``."""
        listed: dict[str, dict[str, Any]] = {}
        for each in [*self._outside, *self._inside]:
            entry = {
                "name": each.name,
                "outside": each in self._outside,
                "parameters": each.parameters,
            }
            if listed.setdefault(each.name, entry) != entry:
                listed[each.name]["parameters"] = None
        packed = self._division and process.pack(self._division, installed, self._abouts)
        nodes = self._nodes()
        names = {node.name for node in nodes if isinstance(node, Function)}
        return {
            "tools": list(listed.values()),
            "process": packed,
            "functions": sorted(names),
            "dispatched": sorted(set(tools.dispatched(nodes, self._patterns))) if self._judges_answers else [],
        }

    def _nodes(self) -> list[ast.AST]:
        return [node for each in self._sources.outlines.values() for node in ast.walk(each.tree)]

    def _about(self, function: Candidate, is_outside: bool) -> dict[str, Any]:
        return {
            "name": function.name,
            "is_tool": function.is_tool,
            "is_outside": is_outside,
            "is_judged": is_outside or rules.cover(self._patterns, function.name),
            "injected": function.injected,
            "uses": dict(_uses(function)),
            "callers": sorted(set(self._callers(function.node.name))) if function.is_tool else [],
        }

    def _callers(self, name: str) -> Iterator[str]:
        """Yields the lines that call a function by its name."""
        for file, outline in self._sources.outlines.items():
            for call in calls_in(outline.tree):
                called = [call.func, getattr(call.func, "value", None)]
                called += call.args if last_name(call) in _CALLING else []
                # An agent has a method `run` too.
                if name in map(last_name, called) and name not in tools.RUNS:
                    lines = range(call.lineno, (call.end_lineno or 0) + 1)
                    yield from (f"{self._path(file)}:{line}" for line in lines)

    def _path(self, file: Path) -> str:
        return "/" + file.relative_to(self._sources.project).as_posix()


def _is_in_sandbox(function: Candidate, division: Division) -> bool:
    kept = (division.inner.nodes[at] for at in division.inside if at[0] == function.file)
    lines = (node.lineno for each in kept for node in ast.walk(each) if isinstance(node, Function))
    return function not in division.stubs and function.node.lineno in lines


def _uses(function: Candidate) -> Iterator[tuple[str, list[str]]]:
    """Yields the injected parameters that the body reads, with their attributes if it needs only these."""
    for name in function.injected:
        nodes = list(
            ast.walk(function.owner if name == "self" and function.owner else function.node)
        )
        mentions = [node for node in nodes if isinstance(node, ast.Name) and node.id == name]
        taken = [
            node for node in nodes if isinstance(node, ast.Attribute) and node.value in mentions
        ]
        attributes = sorted(
            {node.attr for node in taken if name != "self" or isinstance(node.ctx, ast.Load)}
        )
        if mentions and name not in ("callbacks", "cls", "run_manager"):
            yield name, attributes if name == "self" or len(taken) == len(mentions) else []
