"""The Python files of a project, and the imports between them. Each file is parsed and walked only once."""

import ast
import warnings
from collections.abc import Iterable
from functools import cached_property
from pathlib import Path, PurePosixPath

from manes_program.syntax import Function, assigned, nodes_in


class Files:
    """Reads a file when it is first needed."""

    def __init__(self, project: Path, names: Iterable[str]) -> None:
        self.project = project
        self.named = {name: File(self, name) for name in names}
        self._modules = {name.removesuffix(".py").removesuffix("/__init__"): file for name, file in self.named.items()}

    def module(self, name: str, importer: "File") -> "File | None":
        """Returns the file of a module. Any folder above the importer may be on the search path."""
        path = name.lstrip(".").replace(".", "/")
        level = len(name) - len(path)
        roots = importer.folders[level - 1 : level] if level else [*importer.folders[::-1], "src/"]
        found = (self._modules.get(f"{root}{path}".rstrip("/")) for root in roots)
        return next((each for each in found if each and each is not importer), None)


class File:
    """A source file. One with a mistake counts as empty."""

    def __init__(self, files: Files, name: str) -> None:
        self._files, self.name = files, name
        #: The innermost comes first.
        self.folders = [f"{each}/".removeprefix("./") for each in PurePosixPath(name).parents]

    @cached_property
    def tree(self) -> ast.Module:
        """The syntax tree."""
        try:
            with warnings.catch_warnings(record=True):
                return ast.parse((self._files.project / self.name).read_bytes())
        except (OSError, SyntaxError, ValueError):
            return ast.Module([], [])

    @cached_property
    def nodes(self) -> list[ast.AST]:
        """All nodes of the tree."""
        return nodes_in(self.tree)

    @cached_property
    def calls(self) -> list[ast.Call]:
        """The calls, in the order of the source."""
        calls = (each for each in self.nodes if isinstance(each, ast.Call))
        return sorted(calls, key=lambda call: (call.lineno, call.col_offset))

    @cached_property
    def values(self) -> dict[str, ast.expr]:
        """A value of each variable, also of those in functions."""
        nodes = (each for each in self.nodes[::-1] if isinstance(each, (ast.Assign, ast.AnnAssign)))
        return dict(filter(None, map(assigned, nodes)))

    @cached_property
    def imports(self) -> list[tuple[str, str, str]]:
        """For each import, the local name, the module, and the name in that module if there is one."""
        found = []
        for node in self.nodes:
            if isinstance(node, ast.Import):
                found += [(each.asname or each.name, each.name, "") for each in node.names]
            elif isinstance(node, ast.ImportFrom):
                module = "." * node.level + (node.module or "")
                found += [(each.asname or each.name, module, each.name) for each in node.names]
        return found

    @cached_property
    def origins(self) -> dict[str, str]:
        """The module from which each name is imported."""
        return {local: module for local, module, _ in self.imports}

    @cached_property
    def definitions(self) -> dict[str, ast.ClassDef | Function]:
        """The classes and functions at the top level."""
        return {node.name: node for node in self.tree.body if isinstance(node, ast.ClassDef | Function)}

    @cached_property
    def libraries(self) -> set[str]:
        """The imported modules that are not the project's."""
        return {_joined(module, name) for _, module, name in self.imports if not self._file(module, name)}

    @cached_property
    def imported(self) -> list["File"]:
        """The files that it imports directly."""
        return [file for _, module, name in self.imports if (file := self._file(module, name))]

    @cached_property
    def loaded(self) -> list["File"]:
        """This file and all that it imports, directly or not."""
        found, seen = [self], {self}
        for file in found:
            found += [each for each in dict.fromkeys(file.imported) if each not in seen]
            seen.update(file.imported)
        return found

    def home(self, dotted: str, depth: int = 0) -> tuple["File", str]:
        """Follows a name such as ``chat.router`` to the file that defines it, and returns its name there."""
        for local, module, name in self.imports if depth < 10 else ():
            if dotted == local and name and (file := self._files.module(module, self)):
                return file.home(name, depth + 1)
            if dotted.startswith(f"{local}.") and (file := self._files.module(_joined(module, name), self)):
                return file.home(dotted.removeprefix(f"{local}."), depth + 1)
        return self, dotted

    def _file(self, module: str, name: str) -> "File | None":
        return self._files.module(_joined(module, name), self) or self._files.module(module, self)


def _joined(module: str, name: str) -> str:
    return f"{module}{name}" if module.endswith(".") or not name else f"{module}.{name}"
