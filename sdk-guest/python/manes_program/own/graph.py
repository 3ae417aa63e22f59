"""What the top-level statements of a program's files need from each other."""

import ast
import builtins
import symtable
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping
from pathlib import Path

from manes._program.own import edits

from manes_program.own import statements
from manes_program.sources import Sources
from manes_program.syntax import Function, is_main_guard

#: A statement, by its file and its index.
Place = tuple[Path, int]
#: A global name of a file.
Symbol = tuple[Path, str]


class Graph:
    """The statements of one side."""

    def __init__(self, sources: Sources, trees: Mapping[Path, ast.Module]) -> None:
        self._sources = sources
        self.nodes = {
            (file, index): node
            for file, tree in trees.items()
            for index, node in enumerate(edits.statements(tree))
        }
        self.binders: dict[Symbol, set[Place]] = defaultdict(set)
        #: The statements that change a variable, or the settings of an imported library.
        self.changers: dict[Symbol, set[Place]] = defaultdict(set)
        #: What an imported name stands for: a module of the project, and a path of attributes.
        self._aliases: dict[Symbol, list[tuple[str, list[str]]]] = defaultdict(list)
        #: The files that a statement imports.
        self.loads: dict[Place, set[Path]] = defaultdict(set)
        #: The attributes that a statement takes from each symbol that it reads.
        self.reads: dict[Place, dict[Symbol, set[str]]] = {}
        for place, node in self.nodes.items():
            for name in statements.binds(node):
                self.binders[place[0], name].add(place)
            self._note_imports(place, node)
        for place, node in self.nodes.items():
            self._note_reads(place, node)
            for path in [] if is_main_guard(node) else statements.changes(node):
                for symbol, _ in self._resolve(place[0], path, set()):
                    if not self.is_imported(symbol) or statements.is_setting(node):
                        self.changers[symbol].add(place)

    def is_imported(self, symbol: Symbol) -> bool:
        """Returns whether only imports bind a name."""
        return all(statements.is_import(self.nodes[each]) for each in self.binders.get(symbol, ()))

    def providers(self, symbol: Symbol) -> set[Place]:
        """Returns the statements that give a name its value."""
        return self.binders.get(symbol, set()) | self.changers.get(symbol, set())

    def closure(self, places: Iterable[Place]) -> set[Place]:
        """Returns these statements, and all that they need."""
        found, pending = set(), list(places)
        while pending:
            if (place := pending.pop()) not in found:
                found.add(place)
                pending += (each for symbol in self.reads[place] for each in self.providers(symbol))
        return found

    def _note_imports(self, place: Place, statement: ast.stmt) -> None:
        file = place[0]
        for node in ast.walk(statement):
            if isinstance(node, ast.Import):
                for alias in node.names:
                    module = alias.name if alias.asname else alias.name.partition(".")[0]
                    self._aliases[file, alias.asname or module].append((module, []))
                    self.loads[place].update(self._sources.loaded_by(alias.name, file))
            elif isinstance(node, ast.ImportFrom):
                module = "." * node.level + (node.module or "")
                for alias in node.names:
                    self._aliases[file, alias.asname or alias.name].append((module, [alias.name]))
                    self.loads[place].update(
                        self._sources.loaded_by(_join(module, alias.name), file)
                    )

    def _note_reads(self, place: Place, node: ast.stmt) -> None:
        found = self.reads[place] = defaultdict(set)
        imports = [each for each in ast.walk(node) if isinstance(each, ast.alias)]
        imported = {each.asname or each.name.partition(".")[0] for each in imports}
        visible = _globals(node) | imported
        paths = [path for path in statements.paths(node) if path[0] in visible]
        # An import needs its name to exist, but nothing of a module that the name stands for.
        paths += [[name, ""] for name in imported - {"*"}]
        paths += [[name, ""] for name in statements.quoted_names(node)]
        for path in paths:
            for symbol, rest in self._resolve(place[0], path, set()):
                found[symbol].update(filter(None, rest[:1]))

    def _resolve(
        self, file: Path, path: list[str], seen: set[Symbol]
    ) -> Iterator[tuple[Symbol, list[str]]]:
        """Yields the symbols on the way of ``a.b.c``, each with the rest of the path."""
        if (symbol := (file, path[0])) in seen:
            return
        seen = seen | {symbol}
        yield symbol, path[1:]
        targets = [(module, [*start, *path[1:]]) for module, start in self._aliases.get(symbol, ())]
        if symbol not in self.binders and path[0] and not hasattr(builtins, path[0]):
            yield (file, "*"), []
            targets += [(module, path) for module, _ in self._aliases.get((file, "*"), ())]
        for module, rest in targets:
            for index in range(len(rest) + 1):
                inner = self._sources.file_of(_join(module, *rest[:index]), file)
                if inner and rest[index:]:
                    yield from self._resolve(inner, rest[index:], seen)
                elif inner and "" not in rest:
                    # As in `getattr(tools, name)`.
                    yield from ((each, []) for each in self._functions(inner))

    def _functions(self, file: Path) -> Iterator[Symbol]:
        for (owner, _), node in self.nodes.items():
            if owner == file and isinstance(node, Function) and not node.name.startswith("_"):
                yield file, node.name


def _join(module: str, *names: str) -> str:
    return module + ("." if names and not module.endswith(".") else "") + ".".join(names)


def _globals(node: ast.stmt) -> set[str]:
    """Returns the global names that a statement mentions, in any scope."""
    found, pending = set(), [symtable.symtable(ast.unparse(node), "", "exec")]
    while pending:
        table = pending.pop()
        is_function = isinstance(table, symtable.Function)
        found |= {s.get_name() for s in table.get_symbols() if not is_function or s.is_global()}
        pending += table.get_children()
    return found
