"""Files in the memory of the component.

They appear wherever the real file system has nothing. Imports, ``importlib.metadata``, package data
and ``inspect.getsource`` then work as usual, because they all end in the functions replaced here.
"""

import errno
import io
import os
import stat
import sys
import tokenize
import zlib
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from pathlib import PurePath
from typing import IO, Any

from manes._program import later, settings, withheld
from manes._program.hooks import replace

#: The compressed content of a file, the content of one that was written, or the entries of a folder.
Node = bytes | bytearray | dict[str, "Node"]

_root: dict[str, Node] = {}
_real_open, _real_stat, _real_lstat = io.open, os.stat, os.lstat
_real_listdir, _real_scandir, _real_access = os.listdir, os.scandir, os.access
#: The gzip format ends with the size of the content.
_GZIP = 31
#: The id of the only user, and the times of all files as ``os.stat_result`` takes them.
USER, TIMES = 1000, (0, 0, 0, 0.0, 0.0, 0.0, 0, 0, 0)


def add(path: str, content: bytes, compression: int = 0) -> None:
    """Adds a file by its absolute path."""
    folder, _, name = path.rpartition("/")
    add_folder(folder)[name] = zlib.compress(content, compression, _GZIP)


def add_folder(path: str) -> dict[str, Node]:
    """Adds a folder by its absolute path, and returns its entries."""
    parent = _root
    for folder in filter(None, path.split("/")):
        child = parent.setdefault(folder, {})
        if not isinstance(child, dict):
            raise NotADirectoryError(path)
        parent = child
    return parent


def read(file: bytes | bytearray | None) -> bytes:
    """Returns the content of a file. A missing one is empty."""
    return zlib.decompress(file, _GZIP) if isinstance(file, bytes) else bytes(file or b"")


def install() -> None:
    """Makes the files visible."""
    for name in ("builtins", "io", "_io"):
        replace(sys.modules[name], open=_Open())
    replace(tokenize, _builtin_open=_Open())
    for name in ("os", "posix"):
        replace(sys.modules[name], stat=_Stat(_real_stat), lstat=_Stat(_real_lstat))
        replace(sys.modules[name], listdir=_listdir, scandir=_scandir, access=_access)


def find(path: Any) -> Node | None:
    """Returns the file or the folder in memory at a path."""
    if isinstance(path, int) or not os.fspath(path):
        return None
    node: Node | None = _root
    for name in filter(None, os.path.abspath(os.fsdecode(path)).split("/")):
        node = node.get(name) if isinstance(node, dict) else None
    return node


def skip_host(path: Any) -> None:
    """Fails as the real file system would outside the granted folders. Only an event may ask the host for those."""
    if later.is_ahead and not isinstance(path, int) and settings.get("folders"):
        # A path may enter a folder and leave it again.
        whole = PurePath(os.getcwd(), os.fsdecode(path or "."))
        passed = {os.path.normpath(each).strip("/") for each in (whole, *whole.parents)}
        if passed.isdisjoint(os.path.abspath(each).strip("/") for each in settings.get("folders")):
            raise FileNotFoundError(errno.ENOENT, os.strerror(errno.ENOENT), path and os.fspath(path))


class _Open:
    """``open``. Like the built-in, and unlike a function, it does not become a method in a class."""

    def __call__(
        self,
        file: Any,
        mode: str = "r",
        buffering: int = -1,
        encoding: str | None = None,
        errors: str | None = None,
        newline: str | None = None,
        closefd: bool = True,
        opener: Callable[[str, int], int] | None = None,
    ) -> IO[Any]:
        try:
            if not opener:
                skip_host(file)
            return _real_open(file, mode, buffering, encoding, errors, newline, closefd, opener)
        except FileNotFoundError:
            node = find(file)
            if node is None:
                withheld.warn_of_file(file)
                raise
        if isinstance(node, dict):
            raise IsADirectoryError(errno.EISDIR, "Is a directory", file)
        if set(mode) - set("rbt"):
            raise OSError(errno.EROFS, "writing needs a folder that `directories` grants", file)
        content = io.BytesIO(read(node))
        content.name = os.fspath(file)
        return content if "b" in mode else io.TextIOWrapper(content, encoding, errors, newline)


@dataclass(frozen=True)
class _Stat:
    real: Callable[..., os.stat_result]

    def __call__(self, path: Any, **options: Any) -> os.stat_result:
        try:
            skip_host(path)
            return self.real(path, **options)
        except FileNotFoundError:
            node = find(path)
            if node is None:
                withheld.warn_of_file(path)
                raise
        if isinstance(node, dict):
            mode, size = stat.S_IFDIR | 0o700, 0
        elif isinstance(node, bytearray):
            mode, size = stat.S_IFREG | 0o600, len(node)
        else:
            mode, size = stat.S_IFREG | 0o444, int.from_bytes(node[-4:], "little")
        return os.stat_result((mode, id(node), 0, 1, USER, USER, size, *TIMES))


def _access(path: Any, mode: int, **options: Any) -> bool:
    try:
        skip_host(path)
    except FileNotFoundError:
        return find(path) is not None
    return _real_access(path, mode, **options) or find(path) is not None


def _listdir(path: Any = ".") -> list[str]:
    node = find("." if path is None else path)
    try:
        skip_host(path)
        real = _real_listdir(path)
    except FileNotFoundError:
        withheld.warn_of_file(path or ".", is_folder=True)
        if not isinstance(node, dict):
            raise
        return sorted(node)
    return sorted({*node, *real}) if isinstance(node, dict) else real


def _scandir(path: Any = ".") -> Iterable[Any]:
    path = "." if path is None else path
    if not isinstance(find(path), dict) and not withheld.has(path):
        skip_host(path)
        return _real_scandir(path)
    return _Entries(_Entry(name, os.path.join(path, name)) for name in _listdir(path))


@dataclass(frozen=True)
class _Entry:
    """Like ``os.DirEntry``, which Python code cannot create."""

    name: str
    path: str

    def __fspath__(self) -> str:
        return self.path

    def is_dir(self, *, follow_symlinks: bool = True) -> bool:
        return os.path.isdir(self.path) and (follow_symlinks or not self.is_symlink())

    def is_file(self, *, follow_symlinks: bool = True) -> bool:
        return os.path.isfile(self.path) and (follow_symlinks or not self.is_symlink())

    def is_symlink(self) -> bool:
        return os.path.islink(self.path)

    def is_junction(self) -> bool:
        return False

    def stat(self, *, follow_symlinks: bool = True) -> os.stat_result:
        return os.stat(self.path, follow_symlinks=follow_symlinks)


class _Entries:
    def __init__(self, entries: Iterable[_Entry]) -> None:
        self._entries = iter(entries)

    def __iter__(self) -> "_Entries":
        return self

    def __next__(self) -> _Entry:
        return next(self._entries)

    def close(self, *exception: object) -> None:
        self._entries = iter(())

    __enter__, __exit__ = __iter__, close
