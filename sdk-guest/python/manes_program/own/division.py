"""Divides the top-level statements of a program between the sandbox and the outside process.

The process gets the named code, what that needs, and the statements that prepare its objects. The
sandbox loses only what the process gets and the rest of the program does not need. Nothing is run.
"""

import ast
import copy
from collections import defaultdict
from pathlib import Path

from manes._program.own import edits
from manes._program.own.edits import Edits

from manes_program.own import lifting, statements
from manes_program.own.graph import Graph, Place
from manes_program.own.names import Named
from manes_program.own.sharing import Sharing
from manes_program.own.tools import Candidate
from manes_program.sources import Sources
from manes_program.syntax import Function, is_main_guard


def no_edits() -> dict[Path, Edits]:
    """Returns a table that has an empty entry for each file."""
    return defaultdict(lambda: Edits(lifts=[], functions={}, statements={}))


class Division:
    """The statements of each side, and the edits that leave only these."""

    def __init__(self, sources: Sources, candidates: list[Candidate], entries: list[str]) -> None:
        self.sources = sources
        entries, lifts = lifting.lift(sources, entries)
        self.whole = self._graph({})
        self.sharing = Sharing(self.whole)
        self.named = Named(sources, self.whole, self.sharing, candidates)
        for entry in entries:
            self.named.add(entry)
        #: The index of a function is its key in the edits.
        self.stubs = [each for each in candidates if each in self.named.functions]
        self.inner_edits, self.outer_edits = no_edits(), no_edits()
        #: The statements that a stand-in replaces in the sandbox.
        self.replaced: set[Place] = set()
        self._edit_functions()
        self._edit_variables()
        self.inner, self.outer = self._graph(self.inner_edits), self._graph(self.outer_edits)
        self.stand_ins = self.replaced | {self.named.places[each] for each in self.stubs}
        self._active = {
            at for at, node in self.whole.nodes.items() if not statements.is_passive(node)
        }
        self.inside = self.inner.closure(self._anchors())
        self.outside: set[Place] = set()
        self._move(self._named_code())
        self._place_the_rest()
        self._keep_harmless()
        #: The functions and variables that the sandbox uses.
        self.functions = [each for each in self.stubs if self.named.places[each] in self.inside]
        read = {symbol for place in self.inside for symbol in self.inner.reads[place]}
        self.variables = sorted(self.named.variables.keys() & read)
        self._drop()
        for file in lifts:
            self.inner_edits[file]["lifts"] = self.outer_edits[file]["lifts"] = lifts[file]

    def _graph(self, changes: dict[Path, Edits]) -> Graph:
        trees = {file: outline.tree for file, outline in self.sources.outlines.items()}
        edited = {file: edits.apply(copy.deepcopy(trees[file]), changes[file]) for file in changes}
        return Graph(self.sources, trees | edited)

    def _edit_functions(self) -> None:
        for key, each in enumerate(self.stubs):
            line, indices = str(each.node.lineno), list(range(len(each.node.decorator_list)))
            above, below = indices[: each.registering], indices[each.registering :]
            inner, outer = self.inner_edits[each.file], self.outer_edits[each.file]
            inner["functions"][line] = {"key": key, "above": above, "below": [], "is_emptied": True}
            # Other outside code may use the tool that the decorator makes, as in `search.invoke`.
            users = (at for at in map(self.named.places.__getitem__, self.stubs))
            symbol = (each.file, each.node.name)
            is_used = each.owner or any(self.whole.reads[at].get(symbol) for at in users)
            outer["functions"][line] = {
                "key": key,
                "above": above if is_used else [],
                "below": below,
            }
        for file, owner in {(each.file, each.owner) for each in self.stubs if each.owner}:
            for helper in _helpers(owner, {each.node for each in self.stubs}):
                self.inner_edits[file]["functions"][str(helper.lineno)] = {"is_emptied": True}

    def _edit_variables(self) -> None:
        self.replaced = {
            at for symbol in self.named.variables for at in self.whole.providers(symbol)
        }
        self._replace_variables(set(self.named.variables))

    def _replace_variables(self, wanted: set[tuple[Path, str]]) -> None:
        for place in self.replaced:
            names = sorted(each[1] for each in wanted if min(self.whole.binders[each]) == place)
            values = ", ".join(f"{edits.HOOK}.variable({name!r})" for name in names)
            code = f"{', '.join(names)} = {values}" if names else ""
            self.inner_edits[place[0]]["statements"][str(place[1])] = code

    def _anchors(self) -> set[Place]:
        """Returns what must stay in the sandbox: the entry, and whatever uses tools or stand-ins."""
        source, named = self.sources.source, self.named
        entry = (self.inner.providers((source, name)) for name in self.sources.entry_names)
        found = named.wiring.union(*entry)
        found |= {at for each, at in named.places.items() if each.registering and not each.owner}
        found |= {named.places[each] for each in self.stubs if each.file not in named.modules}
        needed_outside = self.outer.closure(self._named_code())
        for place in self._active - self.replaced:
            if place[0] == source and is_main_guard(self.whole.nodes[place]):
                found.add(place)
            elif place not in needed_outside and self.inner.closure([place]) & (
                self.stand_ins | named.tools
            ):
                found.add(place)
        return found

    def _named_code(self) -> set[Place]:
        return self.stand_ins | self._content(self.named.modules) - self.named.wiring

    def _content(self, files: set[Path]) -> set[Place]:
        """Returns the actions of files, and the imports that they have only for their effect."""
        graph = self.whole
        used = {
            s
            for at, read in graph.reads.items()
            for s in read
            if at not in graph.binders.get(s, ())
        }
        return {
            place
            for place, node in graph.nodes.items()
            if place[0] in files and not is_main_guard(node)
            if place in self._active
            or (isinstance(node, ast.Import) and (place[0], *statements.binds(node)) not in used)
        }

    def _move(self, places: set[Place]) -> None:
        """Gives statements to the process, and then those that work on its objects."""
        while places:
            self.outside |= self.outer.closure(places)
            objects = {place for place in self.outside if not self.sharing.allows(place)}
            files = {file for file, _ in self.outside}
            places = {
                place
                for place in self._active - self.outside
                if (place not in self.inside and self.inner.closure([place]) & objects)
                or (place[0] in files and _sets_variable(self.whole.nodes[place]))
            }

    def _place_the_rest(self) -> None:
        """Each remaining action goes to the side that imports its file, by preference the sandbox."""
        theirs = self.outer_files() - {self.sources.source}
        while True:
            ours = {at for at in self.whole.nodes if at[0] not in theirs | self.named.modules}
            settings = {at for at in ours if _sets_variable(self.whole.nodes[at])}
            self.inside |= self.inner.closure(ours & self._active - self.outside | settings)
            loading = self.inside | (ours - self.outside)
            loaded = {file for at in loading for file in (at[0], *self.inner.loads[at])}
            loaded |= {package for file in loaded for package in self._packages(file)}
            if not theirs & loaded:
                break
            theirs -= loaded
        self._move(self._content(theirs))
        self._unloaded = theirs

    def _keep_harmless(self) -> None:
        """Keeps what the sandbox may find without naming it, such as the class of a result."""
        gone = (self.outside | self.stand_ins) - self.inside
        barred = {at for at in gone if at in self.stand_ins or not self.sharing.allows(at)}
        for place, node in self.whole.nodes.items():
            is_ours = place not in gone and place[0] not in self._unloaded | self.named.modules
            if place not in self.inside and (is_ours or statements.is_data_class(node)):
                if not (needed := self.inner.closure([place])) & barred:
                    self.inside |= needed

    def _packages(self, file: Path) -> set[Path]:
        return {folder / "__init__.py" for folder in file.parents} & self.sources.outlines.keys()

    def outer_files(self) -> set[Path]:
        """Returns the files that the process imports."""
        files = {file for place in self.outside for file in (place[0], *self.outer.loads[place])}
        return files.union(*map(self._packages, files))

    def _drop(self) -> None:
        self._replace_variables(set(self.variables))
        used = {file for file, _ in self.inside}
        for place, node in self.whole.nodes.items():
            file, index = place[0], str(place[1])
            if statements.is_preamble(node):
                continue
            if place not in self.outside:
                self.outer_edits[file]["statements"][index] = ""
            if place not in self.inside:
                self.inner_edits[file]["statements"][index] = (
                    _bare_import(node) if self.whole.loads[place] & used else ""
                )


def _bare_import(node: ast.stmt) -> str:
    """Returns an import that still runs a module, but needs none of its names."""
    if isinstance(node, ast.ImportFrom):
        return f"from {'.' * node.level}{node.module or ''} import __name__ as __imported__"
    return ast.unparse(node) if isinstance(node, ast.Import) else ""


def _sets_variable(node: ast.stmt) -> bool:
    return statements.is_setting(node) and ast.unparse(node).startswith(
        ("os.chdir", "os.environ", "sys.path")
    )


def _helpers(owner: ast.ClassDef, stubs: set[Function]) -> set[Function]:
    """Returns the private methods that only the outside methods of a class use."""
    methods = {each for each in owner.body if isinstance(each, Function)} - stubs

    def reached(found: set[Function]) -> set[Function]:
        names = {getattr(node, "attr", "") for each in found for node in ast.walk(each)}
        more = {each for each in methods - found if each.name in names}
        return reached(found | more) if more else found

    private = {
        each for each in reached(stubs.intersection(owner.body)) if each.name.startswith("_")
    }
    return methods - reached(methods - private)
