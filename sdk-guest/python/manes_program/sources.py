"""The program's own modules: those that its source file imports, directly or not."""

import builtins
import os
import sys
from collections.abc import Container, Iterator, Mapping
from dataclasses import replace
from pathlib import Path

from manes._program import expression
from manes._program.own.edits import Edits

from manes_program import Problem
from manes_program.outline import Import, Need, Outline
from manes_program.packages import Installed

_FOREIGN = {"__pycache__", "node_modules", "target", "venv"}


class Sources:
    """Follows the imports of a source file."""

    def __init__(
        self,
        project: Path,
        source: str,
        function: str,
        installed: Installed,
        edits: Mapping[Path, Edits] | None = None,
    ) -> None:
        self._edits = edits or {}
        #: The root below which each file was found.
        self._bases: dict[Path, Path] = {}
        self.project = project
        self.source = project / source
        self.function = function
        try:
            self._expression = expression.parse(function)
        except (SyntaxError, ValueError) as error:
            why = getattr(error, "msg", error)
            raise Problem(f"`function` is no Python expression ({why}): {function}") from None
        #: The names in the source file that ``function`` uses.
        self.entry_names = expression.names(function)
        if "." in self.source.stem:
            raise Problem(f"Python cannot import {source}, because its name has a dot; rename it")
        self.outlines: dict[Path, Outline] = {}
        #: The imports of everything that is not in the project.
        self.imports: list[Import] = []
        #: The names of the own modules and packages at the top level.
        self.names: set[str] = set()
        self._installed = installed.modules
        self._needs: dict[Path, Need] = {}
        top = self._top()
        self.module = ".".join(self.source.relative_to(top).with_suffix("").parts).removesuffix(
            ".__init__"
        )
        #: The folders in which imports search. Only the first one comes before the libraries.
        editable = [path.parent for path in installed.own.values()]
        self.roots = list(
            dict.fromkeys([top, self.source.parent, project, project / "src", *editable])
        )
        self._follow(Import(self.module, need=Need.CERTAIN), self.source)
        self.texts = {text for outline in self.outlines.values() for text in outline.texts}

    def check_function(self) -> None:
        """Fails unless the source file has the function."""
        outline, file = self._outline(self.source), self.source.relative_to(self.project)
        given = ["__main__"] if expression.is_path(self.function) else ["__file__", *dir(builtins)]
        name = min(self.entry_names.difference(outline.globals, given), default=None)
        is_open = "__getattr__" in outline.globals or any("*" in i.names for i in outline.imports)
        if name and not is_open:
            known = "".join(f'"{each}", ' for each in outline.functions if not each.startswith("_"))
            raise Problem(
                f"{file} has no function `{name}`; set `function` to {known}"
                'the name of a graph or an agent, or "__main__" to run the file as a script'
            )

    def module_of(self, file: Path) -> str:
        """Returns the name under which the program first imports one of its files."""
        return ".".join(file.relative_to(self._bases[file]).with_suffix("").parts).removesuffix(".__init__")

    def file_of(self, module: str, importer: Path) -> Path | None:
        """Returns the file of a module, if it is one of the program's."""
        root = self._root(module, importer)
        file = _file(root.joinpath(*module.split("."))) if root else None
        return file if file in self.outlines else None

    def loaded_by(self, module: str, importer: Path) -> Iterator[Path]:
        """Yields the program's files among a module and the packages on its way."""
        dots, parts = "." * _level(module), module.lstrip(".").split(".")
        names = (dots + ".".join(parts[:count]) for count in range(len(parts) + 1))
        yield from filter(None, (self.file_of(name, importer) for name in names if name))

    def _top(self) -> Path:
        """Returns the folder above the packages that the source file is a part of."""
        top = self.source.parent
        outline = self._outline(self.source)
        if self.source in self._edits:
            outline = Outline(self.source.name, self.source.read_bytes(), self.function == "__main__")
        dots = max((_level(each.module) for each in outline.imports), default=0)
        while top != self.project and (dots > 0 or (top / "__init__.py").is_file()):
            top, dots = top.parent, dots - 1
        if dots > 0:
            raise Problem(
                f"{self.source.name} has a relative import, so it is a part of a package; "
                "put manes.toml in the folder above this package"
            )
        return top

    def _outline(self, file: Path) -> Outline:
        if file not in self.outlines:
            is_script = file == self.source and self.function == "__main__"
            name = file.relative_to(self.project).as_posix()
            self.outlines[file] = Outline(name, file.read_bytes(), is_script, self._edits.get(file))
            if file == self.source:
                self.outlines[file].include(self._expression)
        return self.outlines[file]

    def _visit(self, file: Path, need: Need) -> None:
        if self._needs.get(file, -1) >= need:
            return
        self._needs[file] = need
        for each in self._outline(file).imports:
            self._follow(replace(each, need=min(each.need, need)), file)
        for package in sorted(self._outline(file).plugins):
            if root := self._root(package, file):
                modules = sorted(root.joinpath(*package.split(".")).glob("*.py"))
                self._follow(Import(package, tuple(each.stem for each in modules)), file)

    def _follow(self, wanted: Import, importer: Path) -> None:
        root = self._root(wanted.module, importer)
        if root is None:
            self.imports.append(wanted)
            return
        parts = [part for part in wanted.module.split(".") if part]
        if not _level(wanted.module):
            self.names.add(parts[0])
        target = root.joinpath(*parts)
        if not root.is_relative_to(self.project) or not (_file(target) or target.is_dir()):
            if wanted.need is Need.CERTAIN:
                raise Problem(f"{wanted.place}: the project has no module {wanted.module}")
            return
        for path in _paths(root, parts, wanted.names):
            if file := _file(path):
                self._bases.setdefault(file, self._bases[importer] if _level(wanted.module) else root)
                self._visit(file, wanted.need)

    def _root(self, module: str, importer: Path) -> Path | None:
        """Returns the folder in which the name of an own module starts."""
        if level := _level(module):
            return importer.parents[min(level, len(importer.parents)) - 1]
        name = module.partition(".")[0]
        if name in self._installed or name in sys.stdlib_module_names or name == "manes":
            return self.roots[0] if _file(self.roots[0] / name) else None
        found = [root for root in self.roots if _file(root / name)]
        found += [root for root in self.roots if any((root / name).rglob("*.py"))]
        return next(iter(found), None)


def walk(project: Path, without: Container[Path] = ()) -> Iterator[Path]:
    """Yields the files of a project in a fixed order, except for hidden and installed ones."""
    for path, folders, names in os.walk(project):
        folder = Path(path)
        folders[:] = [
            name
            for name in sorted(folders)
            if not (name.startswith(".") or name in _FOREIGN or folder / name in without)
            and not os.path.exists(folder / name / "pyvenv.cfg")
        ]
        yield from (folder / name for name in sorted(names) if not name.startswith("."))


def _level(module: str) -> int:
    return len(module) - len(module.lstrip("."))


def _file(module: Path) -> Path | None:
    return next(filter(Path.is_file, [module / "__init__.py", Path(f"{module}.py")]), None)


def _paths(path: Path, parts: list[str], names: tuple[str, ...]) -> Iterator[Path]:
    """Yields the modules that an import may load: the packages on its way, and its names."""
    for part in parts:
        yield (path := path / part)
    yield from (path / name for name in names)
    if "*" in names:
        yield from (file.with_suffix("") for file in sorted(path.glob("*.py")))
