"""What the entries of ``outside.names`` stand for."""

import ast
import os
from pathlib import Path

from manes_program import Problem
from manes_program.own import statements
from manes_program.own.graph import Graph, Place, Symbol
from manes_program.own.sharing import Sharing
from manes_program.own.tools import Candidate
from manes_program.sources import Sources
from manes_program.syntax import Function, is_main_guard, last_name


def manifest_folder(sources: Sources) -> Path:
    """Returns the folder to which the names are relative."""
    return Path(os.environ.get("MANES_PROJECT") or sources.project).resolve()


def path_of(sources: Sources, name: str) -> Path:
    """Returns the file or folder for a name. The errors of a run name it within the project."""
    path = Path(os.path.normpath(manifest_folder(sources) / name))
    return path if path.exists() else sources.project / name


class Named:
    """The functions and variables for which the sandbox gets a stand-in if it uses them."""

    def __init__(
        self, sources: Sources, graph: Graph, sharing: Sharing, candidates: list[Candidate]
    ) -> None:
        self._sources, self._graph, self._sharing = sources, graph, sharing
        places: dict[ast.AST, Place] = {node: place for place, node in graph.nodes.items()}
        #: The statement of each function and method at the top level.
        self.places = {
            c: places[c.owner or c.node] for c in candidates if (c.owner or c.node) in places
        }
        self.tools = {place for each, place in self.places.items() if each.is_tool}
        self.modules: set[Path] = set()
        self.functions: set[Candidate] = set()
        #: Each with the members that the manifest names.
        self.variables: dict[Symbol, set[str]] = {}
        #: The statements of named modules that only hand tools to a framework.
        self.wiring: set[Place] = set()

    def add(self, entry: str) -> None:
        """Adds ``FILE``, ``FOLDER``, ``FILE:NAME`` or ``FILE:NAME.MEMBER``."""
        path, _, inner = entry.partition(":")
        target = path_of(self._sources, path)
        files = [file for file in self._sources.outlines if file.is_relative_to(target)]
        if not files:
            why = "the program does not import it" if target.exists() else "there is no such file"
            raise Problem(f"`outside` names {path}, but {why}")
        if self._sources.source in files and inner in ("", *self._sources.entry_names):
            raise Problem(
                f"`outside` names {entry}, but the agent's entry stays in the sandbox; "
                f'name the functions that it calls, as in "{path}:FUNCTION"'
            )
        if inner:
            self._add_name(entry, target, *inner.partition(".")[::2])
        else:
            for file in files:
                self._add_module(file)

    def _add_name(self, entry: str, file: Path, name: str, member: str) -> None:
        places = self._graph.binders.get((file, name), set())
        nodes = [self._graph.nodes[place] for place in places]
        if self._graph.is_imported((file, name)) or any(map(is_main_guard, nodes)):
            raise Problem(
                f"`outside` names {entry}, but the top level of this file does not define `{name}`; "
                "name the file that defines it, or write FUNCTION.VARIABLE or __main__.VARIABLE"
            )
        if not all(isinstance(node, statements.Definition) for node in nodes):
            self.variables.setdefault((file, name), set()).update(filter(None, [member]))
        elif found := [each for place in places for each in self._functions(place, member)]:
            self.functions.update(found)
        else:
            raise Problem(f"`outside` names {entry}, but `{name}` has no such method")

    def _functions(self, place: Place, member: str = "") -> list[Candidate]:
        found = [each for each, at in self.places.items() if at == place]
        if member:
            found = [each for each in found if each.owner and each.node.name == member]
            twins = {each.name for each in found}
            return [each for each, at in self.places.items() if at == place and each.name in twins]
        if isinstance(self._graph.nodes[place], Function):
            return found
        return [each for each in found if each.is_tool] or list(filter(_is_public, found))

    def _add_module(self, file: Path) -> None:
        self.modules.add(file)
        graph = self._graph
        for place, node in graph.nodes.items():
            if place[0] != file or statements.is_data_class(node):
                continue
            needed = {
                each for symbol in graph.reads[place] for each in graph.binders.get(symbol, ())
            }
            if not statements.is_passive(node) and self._hands_over(node, needed):
                self.wiring.add(place)
            elif isinstance(node, statements.Definition):
                self.functions.update(self._functions(place))
            elif not statements.is_passive(node):
                if not all(map(self._sharing.allows, graph.closure([place]))):
                    for name in statements.binds(node):
                        self.variables.setdefault((file, name), set())

    def _hands_over(self, node: ast.stmt, needed: set[Place]) -> bool:
        """Returns whether a statement uses tools without calling them."""
        called = {last_name(each) for each in ast.walk(node) if isinstance(each, ast.Call)}
        used = (self._graph.nodes[place] for place in needed & (self.tools | self.wiring))
        return any(not isinstance(each, Function) or each.name not in called for each in used)


def _is_public(method: Candidate) -> bool:
    return not method.node.name.startswith("_") and not method.is_property
