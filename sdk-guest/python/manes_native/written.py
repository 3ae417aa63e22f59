"""Finds the changes in the project's copy and in the home folder, also those of subprocesses and machine code."""

import base64
import contextlib
import gc
import io
import os
import shutil
import stat
import sys
from collections.abc import Iterator
from pathlib import Path

from manes._program import activation, credentials, environment
from manes._program.kept.written import Written

#: Nobody misses these. CrewAI writes the last one for its own command line.
_CACHES = (
    "__pycache__",
    ".cache",
    ".mypy_cache",
    ".npm",
    ".pytest_cache",
    ".ruff_cache",
    "latest_kickoff_task_outputs.db",
)
_DATA = (".csv", ".db", ".json", ".sqlite", ".sqlite3")
_HOME = environment.DEFAULTS["HOME"]

State = dict[str, tuple[int, ...]]


class Files:
    """``mounted`` has the folders of the host inside the copy. The kept form is that of the sandbox.

    A list can have a second item: ``executable``, or ``link`` after the target of a symbolic link.
    """

    def __init__(self, top: str, mounted: set[str]) -> None:
        self._top, self._home, self._mounted = top, os.environ["HOME"], mounted
        self._before = self.state()
        self._earlier: set[str] | None = None
        self._data: dict[Path, object] = {}

    def state(self) -> State:
        """Returns a value for each path that differs after each change."""
        return dict([*self._scan(self._top), *self._scan(self._home)])

    def restore(self, written: Written) -> None:
        """Repeats the changes of earlier events."""
        self._earlier = set()
        for name, content in written.items():
            path = self._path(name)
            if not any(map(path.is_relative_to, self._mounted)):
                self._earlier.add(str(path))
                _put(path, content)
                # Merely opening a database moves its log into it.
                if content and path.suffix in _DATA and f"{name}-wal" not in written:
                    self._data[path] = content

    def warn_if_reset(self) -> None:
        """Call it when the program has started. Elsewhere, its start would run only once in a conversation."""
        for path, content in self._data.items():
            if not path.exists() or _content(path) != content:
                activation.warn_once(
                    f"the start of the program has changed the kept file {activation.shown(str(path))}, and runs "
                    "for each event; if it resets the file or adds examples, let it do so only when the file is missing"
                )
        self._data.clear()

    def collect(self) -> Written:
        """Returns these changes together with the new ones."""
        flush()
        for path in self._changed(self.state()) if credentials.values else ():
            _empty_log(path)
        now = self.state()
        changed = sorted({*self._changed(now), *(self._earlier or set()) & now.keys()})
        return {self._name(path): _content(Path(path)) if path in now else None for path in changed}

    def writes(self) -> State:
        """Returns the state of the files that the thread keeps."""
        if self._earlier is None:
            return {}
        now = self.state()
        activation.has_kept |= now != self._before
        return now

    def warn_if_lost(self) -> None:
        """Names the files with new content, unless the thread keeps them."""
        if self._earlier is not None:
            return
        now = self.state()
        lost = sorted(path for path in self._changed(now) if now.get(path, (0,))[0])
        names = [activation.shown(path).replace(self._home, "~") for path in lost]
        if names:
            listed = ", ".join(names[:3]) + (f" and {len(names) - 3} more" if names[3:] else "")
            activation.warn_once(
                f"{listed} {'are' if names[1:] else 'is'} written only until this event ends; grant the folder with "
                '`directories` in `[agent.NAME.native]`, or let the thread keep its files with `keep = ["files"]`'
            )

    def _changed(self, now: State) -> set[str]:
        return {path for path, _ in now.items() ^ self._before.items()}

    def _scan(self, folder: str) -> Iterator[tuple[str, tuple[int, ...]]]:
        with contextlib.suppress(OSError), os.scandir(folder) as entries:
            for entry in entries:
                if entry.name in _CACHES or entry.path in self._mounted:
                    continue
                if entry.is_dir(follow_symlinks=False):
                    yield entry.path, (0,)
                    yield from self._scan(entry.path)
                elif entry.is_symlink() or entry.is_file():
                    with contextlib.suppress(FileNotFoundError):
                        about = entry.stat(follow_symlinks=False)
                        yield entry.path, (about.st_size, about.st_mtime_ns, about.st_mode, about.st_ino)

    def _name(self, path: str) -> str:
        is_home = path.startswith(f"{self._home}/")
        return _HOME + path.removeprefix(self._home) if is_home else "/" + os.path.relpath(path, activation.root)

    def _path(self, name: str) -> Path:
        is_home = name.startswith(f"{_HOME}/")
        return Path(os.path.normpath(self._home + name.removeprefix(_HOME) if is_home else activation.root + name))


def flush() -> None:
    """Writes the buffers of the files that are still open, as the end of a process would."""
    kinds = {io.TextIOWrapper, io.BufferedWriter, io.BufferedRandom}
    files = [each for each in gc.get_objects() if type(type(each)) is type and type(each) in kinds]
    for file in [*files, *filter(None, [sys.__stdout__, sys.__stderr__])]:
        with contextlib.suppress(OSError, ValueError):
            file.flush()


def _empty_log(path: str) -> None:
    """Moves the log of a SQLite database into it, because a changed log would fail its checksums."""
    with contextlib.suppress(OSError):
        if path.endswith("-wal") and any(each.encode() in Path(path).read_bytes() for each in credentials.values):
            import sqlite3

            with contextlib.closing(sqlite3.connect(path.removesuffix("-wal"))) as database:
                if database.execute("pragma wal_checkpoint(truncate)").fetchone()[0]:
                    raise RuntimeError(f"{path} contains a credential of `env`, and its database is still in use")


def _content(path: Path) -> str | list[str]:
    if path.is_symlink():
        return [base64.b64encode(bytes(path.readlink())).decode(), "link"]
    if path.is_dir():
        return []
    data = credentials.concealed(path.read_bytes())
    if path.stat().st_mode & stat.S_IXUSR:
        return [base64.b64encode(data).decode(), "executable"]
    with contextlib.suppress(UnicodeDecodeError):
        if b"\0" not in data:
            return data.decode()
    return [base64.b64encode(data).decode()]


def _put(path: Path, content: str | list[str] | None) -> None:
    if path.is_symlink() or path.is_file():
        path.unlink()
    elif path.is_dir() and content != []:
        shutil.rmtree(path)
    if content is not None:
        path.parent.mkdir(parents=True, exist_ok=True)
    match content:
        case str():
            path.write_bytes(content.encode())
        case []:
            path.mkdir(exist_ok=True)
        case [target, "link"]:
            path.symlink_to(os.fsdecode(base64.b64decode(target)))
        case [data, *marks]:
            path.write_bytes(base64.b64decode(data))
            path.chmod(0o755 if marks else 0o644)
