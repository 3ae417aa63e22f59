"""Finds the changes in everything that the program's own variables lead to, and repeats them.

Each start of a program makes the same objects. So a path, such as ``app.bot.messages``, names one
in every event, and only what has changed in it is kept. An edit of a prompt still takes effect.
"""

import contextlib
import gc
import sys
import threading
from collections import deque
from collections.abc import Iterator, MutableMapping
from types import CellType, CoroutineType, FrameType, FunctionType, ModuleType
from typing import Any

from manes._program import activation, databases
from manes._program.kept import unseen
from manes._program.kept.encoding import MACHINERY, Decoder, Encoder, is_plain
from manes._program.kept.holders import COLLECTIONS, Change, Database, Entries, Fields, Items, Scope, Value


class Variables:
    """The objects of a program at one moment. It looks at ``most`` values, and a tenth of that in one collection."""

    def __init__(self, with_libraries: bool, most: int) -> None:
        scopes = _scopes()
        self._modules = {name for name in scopes if not name.endswith("()")}
        self._with_libraries, self._largest, self._room = with_libraries, most // 10, most
        self._objects: dict[str, object] = {}
        self._paths: dict[int, str] = {}
        self._holders: dict[str, Items | Entries] = {}
        #: The dictionaries and sets of libraries, which are mostly caches.
        self._caches: set[str] = set()
        #: The paths that ``changes`` could not encode, with the reasons.
        self.refused: list[tuple[str, str]] = []
        connections = databases.without_file()
        self._unseen = unseen.Unseen(self._modules, connections)
        for number, connection in enumerate(connections):
            self._holders[f":memory:{number or ''}"] = Database(connection)
        self._pending: deque[tuple[str, Any, bool]] = deque()
        for name, scope in scopes.items():
            self._hold(name, Scope(scope, activation.is_script), True)
        while self._pending and self._room > 0:
            # An object can run code of its own when it is read.
            with contextlib.suppress(Exception):
                self._visit(*self._pending.popleft())

    def _hold(self, path: str, holder: Items | Entries, is_own: bool) -> None:
        self._holders[path] = holder
        if not isinstance(holder.content, set):
            self._follow(path, holder.before, is_own)

    def _follow(self, path: str, content: Any, is_own: bool) -> None:
        self._room -= len(content) + 1
        for key, value in content.items() if isinstance(content, dict) else enumerate(content):
            if not is_plain(value) and is_plain(key):
                self._pending.append((f"{path}.{key}", value, is_own))

    def _visit(self, path: str, value: Any, is_own: bool) -> None:
        kind = type(value)
        if id(value) in self._paths or path in self._objects or issubclass(kind, ModuleType):
            return
        self._paths[id(value)], self._objects[path] = path, value
        package = kind.__module__.partition(".")[0]
        if issubclass(kind, (*COLLECTIONS, dict, tuple)) and len(value) > self._largest:
            self._unseen.watch(path, value)
        elif issubclass(kind, COLLECTIONS):
            self._hold(path, Items(value), is_own)
            self._caches.update([path] if kind is set and not is_own else [])
        elif issubclass(kind, dict):
            self._hold(path, Entries(value), is_own)
            self._caches.update([] if is_own else [path])
        elif issubclass(kind, tuple):
            self._follow(path, value, is_own)
        elif issubclass(kind, type | FunctionType):
            if value.__module__ in self._modules and kind is FunctionType:
                cells = map(_in_cell, value.__closure__ or ())
                self._follow(path, [*cells, value.__defaults__, value.__kwdefaults__], True)
            elif value.__module__ in self._modules:
                self._hold(path, Fields(value, True), True)
        elif package in ("fastapi", "starlette") and "state" in vars(value):
            self._follow(path, {"state": value.state._state}, is_own)
        elif package in ("functools", "queue"):
            self._unseen.watch(path, value)
        elif package not in (*MACHINERY, "builtins", "sqlite3"):
            if kind.__module__ in self._modules or (is_own and package == "types"):
                self._hold(path, Fields(value, True), True)
            elif self._with_libraries:
                self._hold(path, Value(value) if is_own else Fields(value, False), False)

    def grown(self) -> str | None:
        """Returns the path of a collection that has become longer."""
        for path, holder in self._holders.items():
            if type(holder) in (Entries, Items) and len(holder.content) > len(holder.before):
                return shown(path)
            if isinstance(holder, Database) and holder.content in databases.without_file():
                if holder.read() != holder.before:
                    return shown(path)
        return None

    def changes(self) -> tuple[list[Any], list[str]]:
        """Returns the changes as JSON, and a description of each one that cannot be kept."""
        # A chat that calls itself for each turn has its variables in a new frame.
        for name, scope in _scopes().items():
            # A module may have the same path as a variable of its package.
            if isinstance(self._holders.get(name), Scope):
                self._holders[name].content = scope
        changed, lost = {}, list(self._unseen.changes())
        for path, holder in self._holders.items():
            try:
                changed[path] = sorted(holder.changes(), key=lambda each: isinstance(each[-1], bool))
            except Exception as error:
                if not activation.is_native and not isinstance(holder, Database):
                    raise
                lost.append((path, f"it cannot be read: {error}"))
            if isinstance(holder, Value):
                why = "its object also holds something that is no data, such as a lock"
                lost += [(f"{path}.{name}", why) for name in holder.lost_numbers()]
        found, self.refused = self._encode(changed, with_clients=activation.is_native)
        if self.refused and activation.is_native:
            # A program that finds its client would skip the setup which also makes the lost object.
            found, self.refused = self._encode(changed, with_clients=False)
        lost += [(path, "the program has too many objects") for path, *_ in list(self._pending)[:1]]
        return found, [f"{shown(path)}, because {why}" for path, why in lost + self.refused]

    def _encode(self, changed: dict[str, list[Change]], with_clients: bool) -> tuple[list[Any], list[tuple[str, str]]]:
        encoder, found, lost = Encoder(self._paths), [], list[tuple[str, str]]()
        for path, changes in changed.items():
            names = isinstance(self._holders[path], Fields | Scope)
            encoder.with_clients = with_clients and path not in self._caches
            before = len(lost)
            for change in changes:
                try:
                    if len(lost) > before and isinstance(change[-1], bool):
                        raise TypeError("it may claim that something is ready which is not")
                    found.append([path, encoder.encode(change)])
                except TypeError as error:
                    if path not in self._caches:
                        lost.append((f"{path}.{change[1]}" if names else path, str(error)))
        return found, lost

    def apply(self, changes: list[Any]) -> list[str]:
        """Makes the changes, and returns the paths where they no longer fit. After a LookupError, it has made none."""
        decoder = Decoder(self._objects)
        decoded = [(path, self._holders[path], decoder.decode(change)) for path, change in changes]
        loaded = [path for path, holder, change in decoded if holder.is_loaded(change)]
        unfit = [path for path, holder, change in decoded if not holder.fits(change)]
        skipped = tuple(f"{path}." for path in [*loaded, *unfit])
        for path, holder, change in decoded:
            if not f"{path}.".startswith(skipped):
                holder.apply(change)
        return [shown(path) for path in unfit if path not in loaded]


def _scopes() -> dict[str, MutableMapping[str, Any]]:
    """Returns the variables of the program's modules, and of its functions that have not returned."""
    found: dict[str, MutableMapping[str, Any]] = dict(unseen.own_modules())
    for frame in _frames() if activation.is_script else ():
        code = frame.f_code
        if code.co_filename in activation.own_files and code.co_name != "<module>":
            found.setdefault(f"{frame.f_globals['__name__']}.{code.co_qualname}()", locals_of(frame))
    return dict(sorted(found.items()))


def _frames() -> Iterator[FrameType]:
    """An asynchronous chat asks in another thread, while its coroutines wait."""
    yield from _callers(sys._getframe())
    if threading.current_thread() is not threading.main_thread():
        coroutines = [each for each in gc.get_objects() if type(each) is CoroutineType]
        yield from filter(None, (each.cr_frame for each in coroutines))
        yield from _callers(sys._current_frames().get(threading.main_thread().ident or 0))


def _callers(frame: FrameType | None) -> Iterator[FrameType]:
    while frame:
        yield frame
        frame = frame.f_back


def locals_of(frame: FrameType) -> MutableMapping[str, Any]:
    """Returns the variables of a running function, which sees changes to them."""
    return frame.f_locals


def _in_cell(cell: CellType) -> object:
    with contextlib.suppress(ValueError):
        return cell.cell_contents
    return None


def shown(path: str) -> str:
    """Returns a path for a message."""
    return f"`{path.removeprefix('__main__.')}`"
