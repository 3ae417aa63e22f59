"""The packages in the author's virtual environment."""

import csv
import hashlib
import re
import shutil
from collections.abc import Container, Iterable
from functools import cached_property
from importlib.metadata import PathDistribution
from pathlib import Path

import manes_extensions

from manes_program import editable
from manes_program.virtual import site_of

#: ``manes._program.absent`` has stand-ins for these packages.
REPLACED = {"truststore"}

_NATIVE = re.compile(r"\.(so(\.[\d.]+)?|dylib|pyd)$")
_UNUSED = re.compile(
    r"\.(py[cix]|pxd|pth|[ach]|cpp|exe)$|\.dist-info/(?!METADATA|entry_points|top_level)"
)


def _normal(name: str) -> str:
    return re.sub(r"[-_.]+", "-", name).lower()


class Package:
    """An installed distribution."""

    def __init__(self, info: Path, project: Path) -> None:
        self.info = info
        name, _, self.version = info.stem.partition("-")
        self.name = _normal(name)
        record = (info / "RECORD").read_text("utf-8")
        self.digest = hashlib.sha256(record.encode()).hexdigest()
        paths = (row[0] for row in csv.reader(record.splitlines()) if row)
        self.files = [
            p for p in paths if not (p.startswith("/") or "../" in p or p.endswith(".pyc"))
        ]
        #: The top modules of an editable installation that lie in the project.
        self.own: dict[str, Path] = {}
        #: The files of one that lie elsewhere, by their names in ``files``.
        self.linked: dict[str, Path] = {}
        self.linked_tops: list[Path] = []
        if (origin := info / "direct_url.json").is_file() and '"editable"' in origin.read_text():
            self._link(project)

    def _link(self, project: Path) -> None:
        for name, top in editable.modules(self.info.parent, self.files).items():
            if top.is_relative_to(project):
                self.own[name] = top
                continue
            self.linked_tops.append(top)
            if top.is_file():
                self.linked[f"{name}.py"] = top
            else:
                for file in sorted(filter(Path.is_file, top.rglob("*"))):
                    inner = file.relative_to(top)
                    if not any(part.startswith((".", "__pycache__")) for part in inner.parts):
                        self.linked[f"{name}/{inner}"] = file
        self.files = [name for name in self.files if ".dist-info/" in name] + list(self.linked)
        contents = (hashlib.sha256(file.read_bytes()).digest() for file in self.linked.values())
        self.digest = hashlib.sha256(b"".join([self.digest.encode(), *contents])).hexdigest()

    @cached_property
    def is_native(self) -> bool:
        """Whether it has machine code. Some packages also work without theirs."""
        return any(map(_NATIVE.search, self.files))

    @cached_property
    def _requires(self) -> list[str]:
        return PathDistribution(self.info).requires or []

    def requirements(self, extra: str) -> list[tuple[str, str]]:
        """Returns the names and extras that an extra needs. The empty extra is the package itself."""
        found = []
        # A port in Python needs no other package.
        is_ported = self.name in manes_extensions.PORTS
        for line in [] if is_ported else self._requires:
            wanted = re.match(r"([\w.-]+)\s*(?:\[(.*?)\])?", line)
            extras = re.findall(r"extra\s*==\s*[\"'](.+?)[\"']", line) or [""]
            if wanted and extra in map(_normal, extras):
                own = {"", *(wanted[2] or "").replace(" ", "").split(",")}
                found += [(_normal(wanted[1]), _normal(each)) for each in own]
        return found

    def copy(self, target: Path) -> None:
        """Copies the files that a component can use."""
        for file in self.files:
            source = self.linked.get(file) or self.info.parent / file
            if not _NATIVE.search(file) and not _UNUSED.search(file) and source.is_file():
                (target / file).parent.mkdir(parents=True, exist_ok=True)
                shutil.copy2(source, target / file)


class Installed:
    """All packages of a project."""

    def __init__(self, project: Path) -> None:
        self.site = site_of(project)
        records = sorted(self.site.glob("*.dist-info/RECORD")) if self.site else []
        packages = [Package(file.parent, project) for file in records]
        self.packages = {each.name: each for each in packages}
        #: The top modules of the project that an editable installation makes importable.
        self.own = {name: top for each in packages for name, top in each.own.items()}
        #: The packages with files in each module. Several of them can share a namespace.
        self.modules: dict[str, set[str]] = {}
        for package in self.packages.values():
            for file in package.files:
                module = (
                    file.partition(".")[0].replace("/", ".")
                    if file.endswith((".py", ".so"))
                    else ""
                )
                while module and package.name not in self.modules.setdefault(module, set()):
                    self.modules[module].add(package.name)
                    module = module.rpartition(".")[0]

    def owners(self, module: str) -> set[str]:
        """Returns the packages that have a module, or else the nearest module above it."""
        while module and module not in self.modules:
            module = module.rpartition(".")[0]
        return self.modules.get(f"{module}.__init__") or self.modules.get(module, set())

    @cached_property
    def _unshared(self) -> dict[str, set[str]]:
        found: dict[str, set[str]] = {}
        for module, (owner, *others) in self.modules.items():
            if not others:
                found.setdefault(owner, set()).add(module)
        return found

    def tops(self, name: str) -> list[str]:
        """Returns the outermost modules that belong to a package alone."""
        own = self._unshared.get(name, set())
        return sorted(module for module in own if module.rpartition(".")[0] not in own)

    def closure(self, names: Iterable[str], without: Container[str] = ()) -> list[Package]:
        """Returns these packages and the installed ones that they need."""
        seen, pending = set(), [(name, "") for name in names]
        while pending:
            name, extra = wanted = pending.pop()
            if wanted not in seen and name in self.packages and name not in REPLACED:
                seen.add(wanted)
                # A project may ask for its own version, and its imports show what else it needs.
                if name not in without and not self.packages[name].own:
                    pending += self.packages[name].requirements(extra)
        found = {name for name, _ in seen if name not in without}
        return [self.packages[name] for name in sorted(found)]
