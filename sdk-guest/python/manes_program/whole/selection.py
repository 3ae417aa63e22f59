"""Chooses the files of a native program. The ledger stores them, and each turn gets a copy."""

import os
import re
import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path

from manes_program import bundle, private
from manes_program.sources import Sources

#: The most bytes of the files whose path has a word of the program, and of all others.
NAMED_BYTES_MAX, OTHER_BYTES_MAX = 16 << 20, 2 << 20
FILES_MAX = 3000

#: A program does not miss these.
_FOREIGN = re.compile(r"\.env.*|\.(git|hg|manes|svn|venv)|__pycache__|node_modules|manes\.(toml|lock)")
_LOG = re.compile(r"(^|\.)log$|^nohup\.out$")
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
_SECRET, _LARGE, _UNNAMED = "it may have a secret", "the project is too large", "it is hidden, a log or ignored by Git"


class Selection:
    """The files below ``top``, which is the folder of the manifest."""

    def __init__(self, top: Path, sources: Sources) -> None:
        self.top, self._sources = top, sources
        above = set(sources.source.resolve().parents)
        self.granted = {Path(each).resolve() for each in os.environ.get("MANES_OUTSIDE_FOLDERS", "").splitlines()}
        self.reserved = (private.of_the_host() | self.granted) - above
        self._words = {word for text in sources.texts if "\n" not in text for word in text.split("/")}
        self._tracked = _tracked(top)
        self.files = sorted(sources.outlines)
        #: The reason for each file or whole folder that the program may miss.
        self.left_out: dict[Path, str] = {}
        #: The files and folders whose changes need a new build.
        self.inputs = [*self.files, *bundle._ignore_files(sources.source)]
        found = [file for file in self._walk(top) if file not in sources.outlines]
        self._ignored = bundle._ignored(
            sources, [file.resolve() for file in [*found, *self.files] if file.resolve().is_relative_to(top)]
        )
        self._choose(found)

    def name(self, path: Path) -> str:
        """Returns a path in the copy."""
        return path.relative_to(self.top).as_posix()

    def report(self) -> None:
        """Prints what is left out although the program names it, and what is packed although Git ignores it."""
        for file in self.files:
            if file.resolve() in self._ignored and not self.name(file).startswith(".manes/"):
                print(
                    f"{self.name(file)} is stored in the ledger although Git ignores it, because the program names it"
                )
        for path, why in [each for each in self.left_out.items() if each[0].name in self._words][:10]:
            if path not in self.reserved:
                print(f"{self.name(path)} is left out, as {why}")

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
        is_log = _LOG.search(path.name) and path.is_file()
        is_hidden = path not in self._tracked and any(
            part.startswith(".") and part not in self._words for part in self.name(path).split("/")
        )
        if is_hidden:
            return _UNNAMED
        is_aside = is_log or os.path.exists(path / "CACHEDIR.TAG")
        return _UNNAMED if is_aside and path.name not in self._words else None

    def _is_named(self, file: Path) -> bool:
        """Returns whether a file is code, or a text of the program has a part of its path."""
        return file.suffix in (".py", ".so") or not self._words.isdisjoint(self.name(file).split("/"))

    def _is_spelled_out(self, file: Path) -> bool:
        """Returns whether no part of a path is computed. A path such as ``users/{id}/notes.json`` has a user's data."""
        return all(
            part.name in self._words or any(module.is_relative_to(part) for module in self._sources.outlines)
            for part in (file, *file.parents)
        )

    def _is_imported(self, file: Path) -> bool:
        """Returns whether a file is an extension of the program. Its other modules are already chosen."""
        imports = (each for outline in self._sources.outlines.values() for each in outline.imports)
        return file.suffix == ".so" and any(
            file.name.partition(".")[0] in (each.module.rpartition(".")[2], *each.names) for each in imports
        )

    def _choose(self, found: list[Path]) -> None:
        room = [NAMED_BYTES_MAX, OTHER_BYTES_MAX]
        for is_unnamed, size, file in sorted((not self._is_named(each), each.stat().st_size, each) for each in found):
            if file.resolve() in self._ignored and not self._is_spelled_out(file) and not self._is_imported(file):
                self.left_out[file] = _UNNAMED
            elif size > room[is_unnamed] or len(self.files) >= FILES_MAX:
                self.left_out[file] = _LARGE
            else:
                self.inputs.append(file)
                if _may_have_secret(self.name(file.resolve()), file.read_bytes()):
                    self.left_out[file] = _SECRET
                else:
                    self.files.append(file)
                    room[is_unnamed] -= size


def _tracked(top: Path) -> set[Path]:
    """Returns the files that Git tracks, and their folders."""
    if not shutil.which("git"):
        return set()
    names = subprocess.run(["git", "ls-files", "-z"], cwd=top, capture_output=True, check=False).stdout
    files = (Path(os.fsdecode(name)) for name in names.split(b"\0"))
    return {top / each for file in files for each in (file, *file.parents)}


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
