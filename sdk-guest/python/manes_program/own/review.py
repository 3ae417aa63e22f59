"""Refuses a division that would change what the program does, and describes any other."""

import ast
import os
import re
from collections.abc import Iterable, Iterator
from pathlib import Path

from manes._program.own import rules

from manes_program.own import statements
from manes_program.own.division import Division
from manes_program.own.graph import Place, Symbol
from manes_program.own.names import manifest_folder
from manes_program.syntax import calls_in, is_main_guard, last_name

_RUNS_AGENT = re.compile(r"chat|invoke|kickoff|main|run(_\w+)?|stream")
#: Functions of LangGraph that work only within the run of a graph.
_OF_A_RUN = {"get_config", "get_runtime", "get_store", "get_stream_writer", "interrupt"}


class Review:
    """The messages about a division."""

    def __init__(self, division: Division) -> None:
        self._division, self._nodes = division, division.whole.nodes
        self._shared = division.inside & division.outside - division.replaced

    def problems(self) -> Iterator[str]:
        """Yields the reasons to refuse it."""
        yield from self._copies()
        yield from self._orphans()
        yield from self._late_statements()
        yield from self._functions()
        division = self._division
        for place in sorted(division.outside):
            node = self._nodes[place]
            if isinstance(node, ast.ImportFrom) and (name := node.names[0].name):
                top = (node.module or "").partition(".")[0]
                if top == "manes" or (top == "langgraph" and name in _OF_A_RUN):
                    yield (
                        f"{self._line(place)}: outside code uses `{name}`, which works only in the "
                        "sandbox; move the rest of its work into a function, and name only that one"
                    )
            elif not statements.is_passive(node):
                called = set(map(last_name, calls_in(node)))
                for tool in sorted(self._needs(place) & division.named.tools):
                    if self._label(tool) not in called:
                        yield (
                            f"{self._line(place)} would take the tool `{self._label(tool)}` outside; "
                            "keep the objects that live outside and the program's tools in separate statements"
                        )

    def _needs(self, place: Place) -> set[Place]:
        graph = self._division.outer
        return {each for symbol in graph.reads[place] for each in graph.binders.get(symbol, ())}

    def _copies(self) -> Iterator[str]:
        division = self._division
        for place in sorted(self._shared):
            if is_main_guard(self._nodes[place]):
                yield f"{self._line(place)}: outside code uses a variable of this block; move it to the top level"
            elif not division.sharing.allows(place):
                symbols = {
                    s for s in division.whole.binders if place in division.whole.providers(s)
                }
                yield self._conflict(place, symbols)

    def _orphans(self) -> Iterator[str]:
        """Finds variables that only the process sets: beside a named one, or with ``global``."""
        division = self._division
        read = {symbol for place in division.inside for symbol in division.inner.reads[place]}
        for place in sorted(division.outside):
            node = self._nodes[place]
            names = {
                n for each in ast.walk(node) if isinstance(each, ast.Global) for n in each.names
            }
            names |= statements.binds(node) if place in division.replaced else set()
            if lost := {(place[0], name) for name in names} & read - division.inner.binders.keys():
                yield self._conflict(place, lost)

    def _late_statements(self) -> Iterator[str]:
        """The process runs its statements before the first call, which must not change their order."""
        division, first = self._division, None
        for place, node in self._nodes.items():
            if place[0] != division.sources.source or statements.is_passive(node):
                continue
            if place in division.outside:
                if first and place not in division.replaced and not division.sharing.allows(place):
                    yield (
                        f"{self._line(place)} would run outside before {self._line(first)}; move it "
                        "above that line, or into a function that `outside` names"
                    )
            elif place in division.inside and division.inner.closure([place]) & division.stand_ins:
                calls = (
                    last_name(each)
                    for each in statements.in_scope(node)
                    if isinstance(each, ast.Call)
                )
                stubs = {each.node.name for each in division.functions}
                if any(name in stubs or _RUNS_AGENT.fullmatch(name) for name in calls):
                    first = first or place

    def _conflict(self, place: Place, symbols: set[Symbol]) -> str:
        division = self._division
        users = sorted(
            at
            for at in division.inside - {place}
            if symbols & division.inner.reads[at].keys()
            and not statements.is_import(self._nodes[at])
        )
        file, name = min(symbols, default=(place[0], self._label(place)))
        named = [f'"{self._file(at[0])}:{self._label(at)}"' for at in users if self._can_move(at)]
        options = [" and ".join(named), f'"{self._file(file)}:{name}"']
        return (
            f"{self._line(place)}: the sandbox and the outside process would each have their own "
            f"`{name}`. The sandbox uses it in {', '.join(map(self._line, users)) or 'its entry'}; "
            f"add {', or '.join(filter(None, options))} to `outside.names`"
        )

    def _can_move(self, place: Place) -> bool:
        names = statements.binds(self._nodes[place])
        is_entry = self._division.sources.entry_names & names
        return len(names) == 1 and not is_entry and not is_main_guard(self._nodes[place])

    def _functions(self) -> Iterator[str]:
        division, owners = self._division, dict[str, object]()
        for each in division.functions:
            start = f"{self._file(each.file)}:{each.node.lineno}: `{each.node.name}`"
            if statements.is_generator(each.node):
                yield f"{start} yields, which cannot cross; name the function that uses it in `outside`"
            if owners.setdefault(each.name, each.owner or each) is not (each.owner or each):
                yield f"{start} is the second thing outside with the name {each.name}; rename one"
        for file, name in division.variables:
            if owners.setdefault(name, file) is not file:
                yield f"{self._file(file)}: `{name}` is the second thing outside with this name; rename one"

    def lines(self, patterns: list[str]) -> Iterator[str]:
        """Yields the division for people."""
        division = self._division
        stubs = {division.named.places[each] for each in division.stubs}
        shared = self._shared - stubs
        for file in sorted({file for file, _ in division.outside}):
            for title, places in [
                ("outside", division.outside - shared),
                ("on both sides", shared),
            ]:
                if labels := self._labels(at for at in places if at[0] == file):
                    yield f"{self._file(file)}, {title}: {labels}"
        for each, place in division.named.places.items():
            is_offered = each.name in patterns or each.is_tool or each in division.functions
            if is_offered and not each.owner and rules.cover(patterns, each.name):
                if users := self._labels(
                    at for at in division.outside - {place} if place in self._needs(at)
                ):
                    yield f"warning: the rules for own/{each.name} do not apply where outside code calls it: {users}"

    def _labels(self, places: Iterable[Place]) -> str:
        dull = (statements.is_import, statements.is_preamble)
        shown = (at for at in sorted(places) if not any(test(self._nodes[at]) for test in dull))
        return ", ".join(dict.fromkeys(map(self._label, shown)))

    def _label(self, place: Place) -> str:
        node = self._nodes[place]
        is_named = isinstance(node, statements.Definition | ast.Assign | ast.AnnAssign)
        return (is_named and ", ".join(sorted(statements.binds(node)))) or f"line {node.lineno}"

    def _file(self, file: Path) -> str:
        return os.path.relpath(file, manifest_folder(self._division.sources))

    def _line(self, place: Place) -> str:
        return f"{self._file(place[0])}:{self._nodes[place].lineno}"
