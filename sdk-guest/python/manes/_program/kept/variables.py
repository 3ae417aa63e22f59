"""Finds the changes in everything that the program's own variables lead to, and repeats them.

Each start of a program makes the same objects. So a path, such as ``app.bot.messages``, names one
in every event, and only what has changed in it is kept. An edit of a prompt still takes effect.
"""

import contextlib
import operator
import sys
from collections import deque
from collections.abc import Iterator, MutableMapping
from dataclasses import dataclass
from types import CellType, FrameType, FunctionType, ModuleType
from typing import Any

from manes._program import activation
from manes._program.kept.encoding import MACHINERY, Decoder, Encoder, is_plain

_COLLECTIONS = (list, deque, set)
_MISSING = object()


@dataclass
class _Holder:
    """A collection, a dictionary, or the attributes or variables of something."""

    content: Any
    before: Any
    #: False inside an object of a library.
    is_own: bool
    has_names: bool


class Variables:
    """The objects of a program at one moment."""

    def __init__(self, with_libraries: bool, most: int = 50_000) -> None:
        scopes = _scopes()
        self._modules = {name for name in scopes if not name.endswith("()")}
        self._with_libraries = with_libraries
        self._objects: dict[str, object] = {}
        self._paths: dict[int, str] = {}
        self._holders: dict[str, _Holder] = {}
        #: The databases in memory, each with its number of changes.
        self._databases: dict[str, tuple[Any, int]] = {}
        self._pending: deque[tuple[str, Any, bool]] = deque()
        for name, scope in scopes.items():
            self._hold(name, scope, is_own=True, has_names=True)
        self._scopes = set(scopes)
        while self._pending and len(self._objects) < most:
            self._visit(*self._pending.popleft())

    def _hold(self, path: str, content: Any, is_own: bool, has_names: bool = False) -> None:
        before = list(content) if isinstance(content, _COLLECTIONS) else dict(content)
        self._holders[path] = _Holder(content, before, is_own, has_names)
        if not isinstance(content, set):
            self._follow(path, before, is_own)

    def _follow(self, path: str, content: Any, is_own: bool) -> None:
        for key, value in content.items() if isinstance(content, dict) else enumerate(content):
            if not is_plain(value) and is_plain(key) and not str(key).startswith("__"):
                self._pending.append((f"{path}.{key}", value, is_own))

    def _visit(self, path: str, value: Any, is_own: bool) -> None:
        kind = type(value)
        if id(value) in self._paths or path in self._objects or issubclass(kind, ModuleType):
            return
        self._paths[id(value)], self._objects[path] = path, value
        package = kind.__module__.partition(".")[0]
        if issubclass(kind, (*_COLLECTIONS, dict)):
            self._hold(path, value, is_own)
        elif kind is tuple:
            self._follow(path, value, is_own)
        elif issubclass(kind, type):
            self._follow(path, dict(vars(value)) if value.__module__ in self._modules else (), True)
        elif kind is FunctionType:
            cells = value.__closure__ if value.__module__ in self._modules else None
            self._follow(path, list(map(_in_cell, cells or ())), True)
        elif package in ("fastapi", "starlette") and "state" in getattr(value, "__dict__", ()):
            self._follow(path, {"state": value.state._state}, is_own)
        elif package == "sqlite3" and kind.__name__ == "Connection":
            with contextlib.suppress(Exception):
                if not value.execute("PRAGMA database_list").fetchone()[2]:
                    self._databases[path] = value, value.total_changes
        elif kind.__dictoffset__ and package not in MACHINERY:
            is_own = kind.__module__ in self._modules or (is_own and package == "types")
            if is_own or self._with_libraries:
                self._hold(path, object.__getattribute__(value, "__dict__"), is_own, has_names=True)

    def _now(self) -> Iterator[tuple[str, _Holder]]:
        # A chat that calls itself for each turn has its variables in a new frame.
        for name, scope in _scopes().items():
            if name in self._scopes:
                self._holders[name].content = scope
        return iter(self._holders.items())

    def grown(self) -> str | None:
        """Returns the path of a collection that has become longer."""
        for path, holder in self._now():
            if not holder.has_names and len(holder.content) > len(holder.before):
                return _shown(path)
        return None

    def changes(self) -> tuple[list[Any], list[str]]:
        """Returns the changes as JSON, and a description of each one that cannot be kept."""
        encoder, found, lost = Encoder(self._paths), [], []
        for path, holder in self._now():
            for change in _changes(holder, is_scope=path in self._scopes):
                try:
                    found.append([path, encoder.encode(change)["tuple"]])
                except TypeError as error:
                    # The dictionaries of a library are mostly caches.
                    if holder.is_own or not isinstance(holder.content, dict) or holder.has_names:
                        name = f"{path}.{change[1]}" if holder.has_names else path
                        lost.append(f"{_shown(name)}, because {error}")
        for path, (database, count) in self._databases.items():
            with contextlib.suppress(Exception):
                if database.total_changes > count:
                    lost.append(f"{_shown(path)}, because it is a database without a file")
        # A flag must not claim that something is ready which is not.
        return [each for each in found if not (lost and isinstance(each[1][-1], bool))], lost

    def apply(self, changes: list[Any]) -> None:
        """Makes the changes. After a LookupError, it has made none."""
        decoder = Decoder(self._objects)
        decoded = [
            (self._holders[path].content, decoder.decode({"tuple": rest})) for path, rest in changes
        ]
        for (path, _), (content, change) in zip(changes, decoded, strict=True):
            if isinstance(content, _COLLECTIONS) != (change[0] == "fill"):
                raise LookupError(path)
        for content, change in decoded:
            match change:
                case "set", key, value:
                    content[key] = value
                case "remove", key:
                    content.pop(key, None)
                case "fill", items:
                    content.clear()
                    (content.update if isinstance(content, set) else content.extend)(items)


def _changes(holder: _Holder, is_scope: bool) -> Iterator[tuple[Any, ...]]:
    content, before = holder.content, holder.before
    if isinstance(content, _COLLECTIONS):
        if len(content) != len(before) or not all(map(operator.is_, content, before)):
            yield "fill", list(content)
        return
    for key, value in list(content.items()):
        old = before.get(key, _MISSING)
        is_same = old is value or (is_plain(old) and type(old) is type(value) and old == value)
        # A variable that did not exist at the beginning belongs to one turn.
        if is_same or (is_scope and (old is _MISSING or key.startswith("__"))):
            continue
        # The other attributes of a library's object describe connections and work in progress.
        if holder.is_own or not holder.has_names or (type(old), type(value)) == (list, list):
            yield "set", key, value
    if not holder.has_names:
        yield from (("remove", key) for key in before if key not in content)


def _scopes() -> dict[str, MutableMapping[str, Any]]:
    """Returns the variables of the program's modules, and of its functions that have not returned."""
    found: dict[str, MutableMapping[str, Any]] = {}
    for name, module in list(sys.modules.items()):
        if type(module) is ModuleType and vars(module).get("__file__") in activation.own_files:
            found[name] = vars(module)
    for frame in _frames() if activation.is_script else ():
        code = frame.f_code
        if code.co_filename in activation.own_files and code.co_name != "<module>":
            found.setdefault(f"{frame.f_globals['__name__']}.{code.co_qualname}()", frame.f_locals)
    return dict(sorted(found.items()))


def _frames() -> Iterator[FrameType]:
    """Yields the innermost first."""
    frame: FrameType | None = sys._getframe()
    while frame:
        yield frame
        frame = frame.f_back


def _in_cell(cell: CellType) -> object:
    with contextlib.suppress(ValueError):
        return cell.cell_contents
    return None


def _shown(path: str) -> str:
    return f"`{path.removeprefix('__main__.')}`"
