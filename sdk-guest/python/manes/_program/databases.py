"""SQLite opens its files without Python, so it needs its own way to those in memory."""

import contextlib
import gc
import os
import sys
from typing import Any
from urllib.parse import parse_qsl, quote, unquote, urlsplit

from manes._program import files, scratch, settings, withheld
from manes._program.hooks import replace

#: A database in memory lasts as long as one of its connections.
_kept: dict[str, Any] = {}
#: The file in memory of each connection, by its id. SQLite does not name such a file.
paths: dict[int, str] = {}
#: The ids of the connections to databases without a file, the oldest first.
_without_file: dict[int, None] = {}


def adapt(sqlite3: Any) -> None:
    """Replaces ``connect`` in the module ``sqlite3``."""
    real = sqlite3.connect

    def connect(database: Any, *arguments: Any, uri: bool = False, **options: Any) -> Any:
        path, query = os.fsdecode(database), {}
        if uri and path.startswith("file:"):
            path, query = unquote(urlsplit(path).path), dict(parse_qsl(urlsplit(path).query))

        def opened(address: Any, is_uri: bool, file: str = "") -> Any:
            connection = real(address, *arguments, uri=is_uri, **options)
            note(connection, database, file)
            return connection

        if path in ("", ":memory:") or query.get("mode") == "memory" or "vfs" in query:
            return opened(database, uri)
        path = os.path.abspath(path)
        if withheld.has(path) and not settings.folder_of(path) and files.find(path) is None:
            # A new, empty database in its place would give wrong answers.
            raise FileNotFoundError(withheld.advice(path))
        if scratch.has(path):
            return opened(_in_memory(path, real), True, path)
        if _is_read_only(path):
            return opened(_without_lock(path), True)
        return opened(database, uri)

    scratch.before_rename.append(write_back)
    replace(sqlite3, connect=connect)
    replace(sqlite3.dbapi2, connect=connect)


def note(connection: object, database: Any, file: str = "") -> None:
    """Call this for each new connection, with the name that the program has given."""
    paths[id(connection)], name = file, os.fsdecode(database)
    _without_file.pop(id(connection), None)
    if not name or ":memory:" in name or "mode=memory" in name:
        _without_file[id(connection)] = None


def without_file() -> list[Any]:
    """Returns the open connections to databases without a file, the oldest first."""
    found = {}
    for each in _connections() if _without_file else ():
        with contextlib.suppress(each.ProgrammingError):
            if each.total_changes >= 0:
                found[id(each)] = each
    return [found[each] for each in _without_file if each in found]


def changes() -> int:
    """Returns the number of rows that the open connections have changed."""
    total = 0
    for each in _connections():
        with contextlib.suppress(Exception):
            total += each.total_changes
    return total


def _connections() -> list[Any]:
    kind = sys.modules["sqlite3"].Connection if paths else None
    return [each for each in gc.get_objects() if issubclass(type(each), kind)] if kind else []


def write_back(path: str) -> None:
    """Puts the committed content of a database into its file in memory, if the program has opened it."""
    file = files.find(path)
    if (database := _kept.pop(path, None)) and isinstance(file, bytearray):
        # As at the end of a process, what is not committed is lost.
        for each in _connections():
            if paths.get(id(each)) == path:
                with contextlib.suppress(Exception):
                    each.rollback()
        file[:] = (
            database.serialize() if database.execute("PRAGMA page_count").fetchone()[0] else b""
        )
        database.close()


def _in_memory(path: str, connect: Any) -> str:
    address = f"file:{quote(path)}?vfs=memdb"
    if path not in _kept or files.find(path) is None:
        scratch.note_change(path)
        if old := _kept.pop(path, None):
            old.close()
        _kept[path] = connect(address, uri=True)
        with open(path, "a+b") as file:
            file.seek(0)
            if stored := file.read():
                copy = connect(":memory:")
                copy.deserialize(stored)
                copy.backup(_kept[path])
    return address


def _is_read_only(path: str) -> bool:
    folder = settings.folder_of(path)
    return folder is not None and settings.get("folders")[folder] == "read"


def _without_lock(path: str) -> str:
    """A lock would be a folder beside the file. Without one, SQLite misses unfinished changes."""
    for log in (f"{path}-wal", f"{path}-journal"):
        if os.path.exists(log) and os.path.getsize(log):
            raise OSError(
                f"another program is changing {path}, as {os.path.basename(log)} shows; "
                "close that program, or grant a copy of the database"
            )
    return f"file:{quote(path)}?mode=ro&immutable=1"
