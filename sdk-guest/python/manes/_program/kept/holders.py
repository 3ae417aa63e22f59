"""The things in which a program changes something: collections, dictionaries, objects and scopes."""

import contextlib
import json
import operator
import re
import sys
import zlib
from collections import deque
from collections.abc import Iterator, MutableMapping
from types import FunctionType, MemberDescriptorType, ModuleType
from typing import Any

from manes._program.kept.encoding import Encoder, is_plain

Change = tuple[Any, ...]
COLLECTIONS = (list, deque, set)

_MISSING = object()
_DATABASE_MAX = 2 << 20
#: The texts in a library's object that belong to the conversation.
_OF_CONVERSATION = re.compile(r"summary|buffer|(conversation|response|thread)_id")


class Items:
    """A list, a deque or a set."""

    def __init__(self, content: Any) -> None:
        self.content, self.before = content, dict(enumerate(content))

    def changes(self) -> Iterator[Change]:
        """A change carries the size that it began with, and a digest of its result."""
        now, size = list(self.content), len(self.before)
        if len(now) < size or not all(map(operator.is_, now, self.before.values())):
            yield "fill", size, _digest(now), now
        elif len(now) > size:
            yield "extend", size, _digest(now), now[size:]

    def is_loaded(self, change: Change) -> bool:
        """Returns whether the start of the program has already made this change, from a file."""
        return bool(change[2] == _digest(list(self.content)))

    def fits(self, change: Change) -> bool:
        return change[0] in ("extend", "fill") and change[1] == len(self.before)

    def apply(self, change: Change) -> None:
        if change[0] == "fill":
            self.content.clear()
        (self.content.update if isinstance(self.content, set) else self.content.extend)(change[3])


class Entries:
    """A dictionary."""

    def __init__(self, content: Any) -> None:
        self.content = content
        self.before = self.read()

    def read(self) -> dict[Any, Any]:
        return dict(self.content)

    def counts(self, key: Any, old: object, new: object) -> bool:
        return True

    def changes(self) -> Iterator[Change]:
        now = self.read()
        for key in [*now, *(key for key in self.before if key not in now)]:
            old, new = self.before.get(key, _MISSING), now.get(key, _MISSING)
            if not _is_same(old, new) and self.counts(key, old, new):
                yield ("remove", key) if new is _MISSING else ("set", key, new)

    def is_loaded(self, change: Change) -> bool:
        return False

    def fits(self, change: Change) -> bool:
        return change[0] in ("remove", "set")

    def apply(self, change: Change) -> None:
        if change[0] == "set":
            self.content[change[1]] = change[2]
        else:
            self.content.pop(change[1], None)


class Scope(Entries):
    """The variables of a module or of a running function."""

    def __init__(self, content: MutableMapping[str, Any], is_script: bool) -> None:
        self._is_script = is_script
        super().__init__(content)

    def read(self) -> dict[Any, Any]:
        return {key: value for key, value in self.content.items() if not key.startswith("__")}

    def counts(self, key: Any, old: object, new: object) -> bool:
        # In the loop of a script, a new variable belongs to one turn.
        is_passing = self._is_script or isinstance(new, FunctionType | ModuleType | type)
        return new is not _MISSING and not (old is _MISSING and is_passing)


class Fields(Entries):
    """The attributes of an object or of a class."""

    def __init__(self, content: object, is_own: bool) -> None:
        self._is_own = is_own
        members = (item for kind in type(content).__mro__ for item in vars(kind).items())
        slots = {name: each for name, each in members if type(each) is MemberDescriptorType}
        self._slots = {} if isinstance(content, type) else slots
        super().__init__(content)

    def read(self) -> dict[Any, Any]:
        if isinstance(self.content, type):
            return {k: v for k, v in vars(self.content).items() if not k.startswith("__")}
        found = dict(vars(self.content)) if type(self.content).__dictoffset__ else {}
        for name, slot in self._slots.items():
            try:
                found[name] = slot.__get__(self.content)
            except AttributeError:
                continue
        found.pop("__dict__", None)
        return found

    def counts(self, key: Any, old: object, new: object) -> bool:
        # The other attributes of a library's object describe connections and work in progress.
        is_text = type(new) is str and bool(_OF_CONVERSATION.search(key))
        return self._is_own or is_text or (type(old), type(new)) == (list, list)

    def apply(self, change: Change) -> None:
        owner: Any = type if isinstance(self.content, type) else object
        if change[0] == "remove" and change[1] in self.before:
            owner.__delattr__(self.content, change[1])
        elif change[0] == "set" and (owner is type or change[1] in self._slots):
            owner.__setattr__(self.content, *change[1:])
        elif change[0] == "set":
            vars(self.content)[change[1]] = change[2]


class Value(Fields):
    """A library's object in a variable of the program. If it is only data, its fields belong together."""

    def __init__(self, content: object) -> None:
        super().__init__(content, False)

    def changes(self) -> Iterator[Change]:
        self._is_own = self._has_moved() and self._is_data()
        return super().changes()

    def lost_numbers(self) -> list[str]:
        """Returns the changed numbers that ``changes`` has left out, because they may describe a connection."""
        return [
            key
            for key, new in self.read().items()
            if not self._is_own
            and type(new) in (float, int)
            and not _is_same(self.before.get(key), new)
        ]

    def _has_moved(self) -> bool:
        # A flag alone may stand for something outside the object, such as a connection.
        return any(
            type(new) in (float, int, str) and new is not self.before.get(key)
            for key, new in self.read().items()
        )

    def _is_data(self) -> bool:
        try:
            Encoder({}).encode(self.read())
        except TypeError:
            return False
        return True


class Database(Entries):
    """A connection to a SQLite database without a file. Once that has changed, all of it is kept."""

    def read(self) -> dict[Any, Any]:
        found = {"rows": self.content.total_changes}
        # Only the thread of the connection may ask this.
        with contextlib.suppress(self.content.Error):
            cursor = self.content.cursor()
            cursor.row_factory = None
            found["schema"] = cursor.execute("PRAGMA schema_version").fetchall()
        return found

    def changes(self) -> Iterator[Change]:
        if self.read() != self.before:
            if len(content := self.content.serialize()) > _DATABASE_MAX:
                raise ValueError("the database is too large for the thread's memory")
            yield "set", "content", content

    def apply(self, change: Change) -> None:
        self.before = {}
        self.content.commit()
        # Unlike `deserialize`, a backup also reaches the other connections to a shared database.
        with contextlib.closing(sys.modules["sqlite3"].Connection(":memory:")) as copy:
            copy.deserialize(change[2])
            copy.backup(self.content)


def _is_same(old: object, new: object) -> bool:
    return old is new or (is_plain(old) and type(old) is type(new) and old == new)


def _digest(items: list[Any]) -> int:
    try:
        text = json.dumps(items, default=lambda each: getattr(each, "__dict__", None) or str(each))
    except (RecursionError, TypeError, ValueError):
        text = str(id(items))
    return zlib.crc32(text.encode())
