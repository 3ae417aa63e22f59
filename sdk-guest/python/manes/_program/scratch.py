"""Writable files in the memory of an activation: ``/tmp``, the home folder and the working directory.

They lie in the tree of ``files``, and so appear wherever no folder is granted. Their descriptors
have numbers that no real file reaches.
"""

import errno
import io
import itertools
import os
import shutil
import stat
import sys
import tempfile
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from typing import IO, Any, cast

from manes._program import activation, environment, files, losses, settings, withheld
from manes._program.hooks import replace

#: The folders that exist beside the project.
FOLDERS = ("/tmp", environment.DEFAULTS["HOME"])
#: The folders in the home folder where libraries put their own caches, ids and logs.
_OF_LIBRARIES = (".config", ".crewai", ".local")

#: The paths that have changed, if the thread keeps its files.
changed: set[str] | None = None
#: Functions that get the path of a file before it moves.
before_rename: list[Callable[[str], None]] = []

_numbers = itertools.count(1 << 20)
_descriptors: dict[int, "_File"] = {}


def install() -> None:
    """Makes the folders writable. Call it after ``files.install``."""
    for folder in FOLDERS:
        files.add_folder(folder)
    tempfile.tempdir = FOLDERS[0]
    replace(shutil, _rmtree_impl=vars(shutil).get("_rmtree_unsafe"), _use_fd_functions=False)
    opener = _Open(io.open)
    for name in ("builtins", "io", "_io"):
        replace(sys.modules[name], open=opener)
    by_path: dict[str, Callable[..., Any]] = {
        "chdir": _chdir,
        "mkdir": _mkdir,
        "open": _os_open,
        **dict.fromkeys(["chmod", "utime"], _keep),
        "rmdir": lambda path: _remove(path, is_folder=True),
        **dict.fromkeys(["remove", "unlink"], _remove),
        **dict.fromkeys(["rename", "replace"], _rename),
    }
    replace(os, **{name: _ByPath(getattr(os, name), own) for name, own in by_path.items()})
    by_number: dict[str, Callable[..., Any]] = {
        "close": _File.close,
        "fstat": _File.stat,
        "ftruncate": _File.truncate,
        "lseek": _File.seek,
        "read": _File.read,
        "write": _File.write,
        **dict.fromkeys(["fchmod", "fsync"], lambda *_: None),
    }
    replace(
        os, **{name: _ByNumber(getattr(os, name, None), own) for name, own in by_number.items()}
    )


def has(path: Any) -> bool:
    """Returns whether a file or a descriptor belongs in memory, because no granted folder has its place."""
    if isinstance(path, int):
        return path in _descriptors
    path = os.path.abspath(os.fsdecode(path))
    granted = settings.folder_of(path)
    # A grant of `/` does not take the two folders away.
    if granted and not (granted == "/" and _is_below(path, FOLDERS)):
        activation.has_acted = True
        return False
    return isinstance(files.find(os.path.dirname(path)), dict)


def _is_below(path: str, folders: Iterable[str]) -> bool:
    return any(f"{path}/".startswith(f"{folder}/") for folder in folders)


def _is_temporary(path: str) -> bool:
    """Returns whether nobody expects a file to stay."""
    home = environment.DEFAULTS["HOME"]
    if _is_below(path, (f"{home}/{name}" for name in _OF_LIBRARIES)):
        return losses.is_by_library()
    return _is_below(path, (FOLDERS[0], f"{home}/.cache"))


def _error(number: int, path: Any) -> OSError:
    return OSError(number, os.strerror(number), os.fspath(path))


def _place(path: Any) -> tuple[dict[str, files.Node], str]:
    """Returns the entries of the folder, and the name in it."""
    folder, name = os.path.split(os.path.abspath(os.fsdecode(path)))
    entries = files.find(folder)
    if not isinstance(entries, dict):
        raise _error(errno.ENOENT, path)
    return entries, name


def note_change(path: Any, is_silent: bool = False) -> None:
    """Keeps a change that is not temporary, or warns, because the author probably wants to keep it."""
    path = os.path.abspath(os.fsdecode(path))
    if not activation.event or _is_temporary(path):
        return
    if changed is not None:
        changed.add(path)
        activation.has_kept = True
        activation.file_changes += 1
    elif not is_silent:
        name = path if _is_below(path, FOLDERS) else activation.shown(path)
        activation.warn_once(
            f"{name} is written only until this event ends; to keep it, grant its "
            'folder with `directories`, or let the thread keep it with `keep = ["files"]`'
        )


class _File(io.RawIOBase):
    """An open file, which shares its content with the tree."""

    def __init__(self, path: Any, flags: int) -> None:
        entries, name = _place(path)
        node, self._flags, self._at = entries.get(name), flags, 0
        if isinstance(node, dict) or not name:
            raise _error(errno.EISDIR, path)
        if node is None and not flags & os.O_TRUNC:
            withheld.warn_of_file(path)
        if node is None and not flags & os.O_CREAT:
            raise _error(errno.ENOENT, path)
        if node is not None and flags & os.O_CREAT and flags & os.O_EXCL:
            raise _error(errno.EEXIST, path)
        self._content = node if isinstance(node, bytearray) else bytearray(files.read(node))
        entries[name] = self._content
        if flags & os.O_TRUNC or node is None:
            self._content.clear()
            note_change(path, is_silent=True)
        self.name, self._path, self._number = os.fspath(path), path, next(_numbers)
        self._at = len(self._content) if flags & os.O_APPEND else 0
        _descriptors[self._number] = self

    def readable(self) -> bool:
        return True

    writable = seekable = readable

    @property
    def mode(self) -> str:
        return "rb+"

    def fileno(self) -> int:
        return self._number

    def stat(self) -> os.stat_result:
        fields = (stat.S_IFREG | 0o600, id(self._content), 0, 1, files.USER, files.USER)
        return os.stat_result((*fields, len(self._content), *files.TIMES))

    def readinto(self, buffer: Any) -> int:
        piece = self._content[self._at : self._at + len(buffer)]
        buffer[: len(piece)] = piece
        self._at += len(piece)
        return len(piece)

    def write(self, data: Any) -> int:
        note_change(self._path)
        data = bytes(data)
        at = len(self._content) if self._flags & os.O_APPEND else self._at
        self._content += bytes(max(at - len(self._content), 0))
        self._content[at : at + len(data)] = data
        self._at = at + len(data)
        return len(data)

    def seek(self, offset: int, whence: int = 0) -> int:
        self._at = offset + (0, self._at, len(self._content))[whence]
        return self._at

    def truncate(self, size: int | None = None) -> int:
        note_change(self._path, is_silent=True)
        size = self._at if size is None else size
        self._content[:] = self._content[:size].ljust(size, b"\0")
        return size

    def close(self) -> None:
        _descriptors.pop(getattr(self, "_number", -1), None)
        super().close()


@dataclass(frozen=True)
class _Open:
    """``open``. Reading a path is left to ``files``."""

    real: Callable[..., IO[Any]]

    def __call__(
        self,
        file: Any,
        mode: str = "r",
        buffering: int = -1,
        encoding: str | None = None,
        errors: str | None = None,
        newline: str | None = None,
        closefd: bool = True,
        opener: Callable[[Any, int], int] | None = None,
    ) -> IO[Any]:
        flags = os.O_RDWR if "+" in mode else os.O_RDONLY if "r" in mode else os.O_WRONLY
        for letter, flag in (("w", os.O_TRUNC), ("a", os.O_APPEND), ("x", os.O_EXCL)):
            flags |= (os.O_CREAT | flag) if letter in mode else 0
        name = file
        if opener and has(file):
            file, opener = opener(file, flags), None
        if not ((flags != os.O_RDONLY or isinstance(file, int)) and has(file)):
            return self.real(file, mode, buffering, encoding, errors, newline, closefd, opener)
        raw = _descriptors[file] if isinstance(file, int) else _File(name, flags)
        stream: Any = raw if buffering == 0 else io.BufferedRandom(raw)
        if "b" not in mode:
            stream = io.TextIOWrapper(stream, encoding, errors, newline, buffering == 1)
            stream.mode = mode
        return cast(IO[Any], stream)


@dataclass(frozen=True)
class _ByPath:
    real: Callable[..., Any]
    own: Callable[..., Any]

    def __call__(self, path: Any, *arguments: Any, **options: Any) -> Any:
        if options.get("dir_fd") is None:
            if has(path):
                return self.own(path, *arguments)
            files.skip_host(path)
        return self.real(path, *arguments, **options)


@dataclass(frozen=True)
class _ByNumber:
    real: Any
    own: Callable[..., Any]

    def __call__(self, number: int, *arguments: Any) -> Any:
        file = _descriptors.get(number)
        return self.own(file, *arguments) if file else self.real(number, *arguments)


def _os_open(path: Any, flags: int, mode: int = 0) -> int:
    return _File(path, flags).fileno()


def _mkdir(path: Any, mode: int = 0) -> None:
    entries, name = _place(path)
    if name in entries or not name:
        raise _error(errno.EEXIST, path)
    note_change(path, is_silent=True)
    entries[name] = {}


def _chdir(path: Any) -> None:
    if os.path.abspath(path) != os.getcwd():
        raise OSError(errno.ENOTSUP, "the sandbox cannot change into this folder", os.fspath(path))


def _keep(path: Any, *_: object) -> None:
    """Takes permissions or times, which these files do not have."""
    if not isinstance(path, int) and files.find(path) is None:
        raise _error(errno.ENOENT, path)


def _remove(path: Any, is_folder: bool = False) -> None:
    _keep(path)
    entries, name = _place(path)
    if isinstance(entries[name], dict) != is_folder:
        raise _error(errno.ENOTDIR if is_folder else errno.EISDIR, path)
    if is_folder and entries[name]:
        raise _error(errno.ENOTEMPTY, path)
    note_change(path, is_silent=True)
    del entries[name]


def _rename(path: Any, target: Any) -> None:
    _keep(path)
    if not has(target):
        # `shutil.move` then copies.
        raise _error(errno.EXDEV, target)
    for function in before_rename:
        function(os.path.abspath(os.fsdecode(path)))
    (entries, name), (others, other) = _place(path), _place(target)
    if other in others and others[other] is not entries[name]:
        _remove(target, is_folder=isinstance(entries[name], dict))
    note_change(path, is_silent=True)
    note_change(target)
    others[other] = entries.pop(name)
