"""Chooses the files of a native program. The ledger stores them, and each turn gets a copy."""

import os
import re
from collections.abc import Iterator
from pathlib import Path

from manes._program.withheld import UNTRACKED

from manes_program import private
from manes_program.sources import Sources
from manes_program.tracked import Tracked, line_for

BYTES_MAX, FILES_MAX = 16 << 20, 3000
_NAMED_MAX = 10

#: A program does not miss these.
_FOREIGN = re.compile(
    r"\.env.*|\.(git|hg|manes|svn|venv|(mypy|pytest|ruff)_cache)|__pycache__|node_modules|manes\.(toml|lock|tools\.json)"
)
_CODE = (".py", ".pyi", ".js", ".mjs", ".ts", ".tsx", ".so")
_PROSE = (".md", ".mdx", ".rst", ".html", ".j2", ".jinja", ".jinja2")
#: The beginnings of pictures and machine code, in which a search for settings is slow and useless.
_OPAQUE = (b"\x89PNG", b"\xff\xd8\xff", b"GIF8", b"\x7fELF")
_OF_LOGINS = re.compile(
    r"(^|/)\.(aws|docker|gnupg|kube|netrc|npmrc|pgpass|pypirc|ssh)(/|$)"
    r"|(^|/)\.(dev\.vars|htpasswd|yarnrc|\w+_history)|\.(env|jks|key|p12|pfx|tfstate)$"
)
#: The rest of a value, and the values that only say where a key belongs.
_REST = re.compile(rb"[\w+/-]*")
_NO_KEY = re.compile(rb"[:=] *[\"']?([A-Z_]+_(KEY|TOKEN|SECRET|PASSWORD)|held-by-the-host)$|:(\$\{?\w+\}?|\{\w+\})@")
_SECRET, _LARGE = "it may have a secret", "the project is too large"


class Selection:
    """The files below ``top``, which is the folder of the manifest."""

    def __init__(self, top: Path, sources: Sources) -> None:
        self.top, self._sources = top, sources
        above = set(sources.source.resolve().parents)
        self.granted = {Path(each).resolve() for each in os.environ.get("MANES_OUTSIDE_FOLDERS", "").splitlines()}
        self.reserved = (private.of_the_host() | self.granted) - above
        self._tracked = Tracked(sources)
        self.files = sorted(sources.outlines)
        #: The reason for each file or whole folder that the program may miss.
        self.left_out: dict[Path, str] = {}
        #: The files and folders whose changes need a new build.
        self.inputs = [*self.files, *self._tracked.inputs]
        self._choose([file for file in self._walk(top) if file not in sources.outlines])

    def name(self, path: Path) -> str:
        """Returns a path in the copy."""
        return path.relative_to(self.top).as_posix()

    def report(self) -> None:
        """Names what is left out, with the lines that make it available."""
        for problem in self._tracked.problems[:1]:
            print(problem)
        agent = os.environ.get("MANES_AGENT", "NAME")
        files: dict[str, list[Path]] = {}
        for path, why in self.left_out.items():
            if why == UNTRACKED and path.is_dir():
                grant = f'`directories = [{{ host = "{os.path.relpath(path)}", access = "read" }}]`'
                print(
                    f"{self.name(path)}/ is left out, as {why}; grant data with {grant} in `[agent.{agent}.native]`, "
                    f"or store source with `git add` or {line_for([path])}"
                )
            elif path not in self.reserved and not (why == UNTRACKED and path.name.startswith(".")):
                files.setdefault(why, []).append(path)
        for why, paths in files.items():
            more = f" and {len(paths) - _NAMED_MAX} more" if paths[_NAMED_MAX:] else ""
            cure = f"store source with `git add` or {line_for(paths[:1])}, and " if why == UNTRACKED else ""
            names = ", ".join(map(self.name, paths[:_NAMED_MAX]))
            print(f"leaving out {names}{more}, as {why}; {cure}grant a folder with data in `directories`")

    def _walk(self, folder: Path) -> Iterator[Path]:
        self.inputs.append(folder)
        for path in sorted(folder.iterdir()):
            if _is_foreign(path) or not path.name.isprintable():
                continue
            if why := self._objection(path):
                self.left_out[path] = why
            elif path.is_dir():
                yield from self._walk(path)
            elif path.is_file():
                yield path

    def _objection(self, path: Path) -> str | None:
        if not os.access(path, os.R_OK):
            return "it cannot be read"
        real = path.resolve()
        if any(map(real.is_relative_to, self.reserved)):
            return "the manifest keeps it out of the ledger"
        if not real.is_relative_to(self.top) or (path.is_symlink() and real in map(Path.resolve, path.parents)):
            return "it is a link that leaves its folder"
        if _OF_LOGINS.search(self.name(real)) or any(map(_FOREIGN.fullmatch, self.name(real).split("/"))):
            return _SECRET
        return None if path in self._tracked or self._is_imported(path) else UNTRACKED

    def _is_imported(self, path: Path) -> bool:
        """Returns whether a path is an extension of the program, or a package with one."""
        files = path.glob("*.so") if path.is_dir() else [path]
        names = (file.name.partition(".")[0] for file in files if file.suffix == ".so")
        imports = [each for outline in self._sources.outlines.values() for each in outline.imports]
        return any(name in (each.module.rpartition(".")[2], *each.names) for name in names for each in imports)

    def _choose(self, found: list[Path]) -> None:
        room = BYTES_MAX
        ranked = ((not self._tracked.lists(each.resolve()), each.stat().st_size, each) for each in found)
        for _, size, file in sorted(ranked):
            if size > room or len(self.files) >= FILES_MAX:
                self.left_out[file] = _LARGE
                continue
            self.inputs.append(file)
            if _may_have_secret(self.name(file.resolve()), file.read_bytes()):
                self.left_out[file] = _SECRET
            else:
                self.files.append(file)
                room -= size


def _is_foreign(path: Path) -> bool:
    marks = ("pyvenv.cfg", "conda-meta")
    return bool(_FOREIGN.fullmatch(path.name)) or any(os.path.exists(path / mark) for mark in marks)


def _may_have_secret(name: str, content: bytes) -> bool:
    """Code talks about tokens without having any, and examples of settings have placeholders."""
    if private._line_of_key(content) or (private._NAME.search(name) and not name.endswith(_CODE + _PROSE)):
        return True
    for found in () if name.endswith(_CODE) or content.startswith(_OPAQUE) else private._CONTENT.finditer(content):
        rest = _REST.match(content, found.end())
        value = found[0] + (rest[0] if rest and not found[0].endswith(b"@") else b"")
        if not (private._PLACEHOLDER.search(value) or _NO_KEY.search(value)):
            return True
    return False
