"""The memory of agents in unit tests: the functions of ``manes:memory/memory`` on a dictionary."""

import json
import re
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass, replace
from urllib.parse import quote

from manes._event import Event
from manes._failure import Conflict, Invalid


@dataclass(frozen=True)
class _Entry:
    key: str
    #: None if the entry was removed.
    value: str | None
    version: int
    changed: str = "2026-01-01T00:00:00.000000000Z"


@dataclass(frozen=True)
class _Hit:
    entry: _Entry
    excerpt: str


#: The entries that all agents see, with the keys ``agents/NAME/…`` instead of ``agent/…``.
_entries: dict[str, _Entry] = {}
#: The changes of the current attempt. Changes outside of attempts are visible at once.
_changes = _entries
_agent = "test"
#: The event of the current attempt.
_event: Event | None = None


@contextmanager
def attempt(agent: str, event: Event | None = None) -> Iterator[None]:
    """Collects the changes of an attempt. They become visible if it does not fail."""
    global _agent, _changes, _event
    outer = _agent, _changes, _event
    _agent, _changes, _event = agent, {}, event
    try:
        yield
        _entries.update(_changes)
    finally:
        _agent, _changes, _event = outer


def reset() -> None:
    """Removes all entries of the memory, and all schedules."""
    _entries.clear()


def get(key: str) -> _Entry | None:
    entries = _below(key, _entries | _changes)
    return next((entry for entry in entries if entry.key == key), None)


def put(key: str, value: str | None, expected: int | None) -> None:
    found = get(key)
    version = found.version if found else 0
    if expected not in (None, version):
        raise Conflict(version)
    before = _entries.get(_full(key))
    _changes[_full(key)] = _Entry(key, value, before.version + 1 if before else 1)


def append(prefix: str, value: str) -> str:
    key = f"{prefix}{len(_entries | _changes) + 1:06}"
    put(key, value, None)
    return key


def remove(key: str, expected: int | None) -> None:
    put(key, None, expected)


def scan(prefix: str, after: str, limit: int) -> list[_Entry]:
    entries = _below(prefix, _entries | _changes)
    return [entry for entry in entries if entry.key > after][:limit]


def search(prefix: str, words: str, limit: int) -> list[_Hit]:
    wanted = _words(words)
    hits = [_Hit(entry, entry.value or "") for entry in _below(prefix, _entries)]
    return [hit for hit in hits if wanted & _words(hit.excerpt)][:limit]


def add(key: str, amount: int) -> None:
    found = get(key)
    value = (found.value or "") if found else "0"
    if not re.fullmatch("-?[0-9]+", value):
        raise Invalid(f"the value of {key!r} is not a whole number")
    put(key, str(int(value) + amount), None)


def add_member(prefix: str, member: str) -> None:
    put(_member_key(prefix, member), json.dumps(member, ensure_ascii=False), None)


def remove_member(prefix: str, member: str) -> int:
    key = _member_key(prefix, member)
    before = _entries.get(_full(key))
    remove(key, None)
    return before.version if before and before.value is not None else 0


def _member_key(prefix: str, member: str) -> str:
    if not prefix.endswith("/"):
        raise Invalid(f"the prefix {prefix!r} of a set does not end with a slash")
    if not member:
        raise Invalid("the member is empty")
    return prefix + _escape(member)


def _escape(text: str) -> str:
    return re.sub(r"[%/*\x00-\x1f\x7f-\x9f]", lambda found: quote(found[0], safe=""), text)


def _words(text: str) -> set[str]:
    return set(re.findall(r"\w+", text.lower()))


def _full(key: str) -> str:
    user, thread = (_event.user, _event.thread) if _event else (None, None)
    if key.startswith("user/"):
        if not user:
            raise Invalid(f"the key {key!r} needs an event with a user")
        return f"users/{_escape(user)}/{key.removeprefix('user/')}"
    if key.startswith("thread/"):
        if not thread:
            raise Invalid(f"the key {key!r} needs an event with a thread")
        return f"threads/{_escape(user or '-')}/{_escape(thread)}/{key.removeprefix('thread/')}"
    # A test can name these keys, but an agent cannot.
    if _changes is _entries and key.startswith(("users/", "threads/")):
        return key
    if not re.match("(flow|agents?|shared)/", key):
        scopes = "flow/, agent/, agents/NAME/, user/, thread/ or shared/"
        raise Invalid(f"the key {key!r} does not begin with {scopes}")
    return re.sub("^agent/", f"agents/{_agent}/", key)


def _below(prefix: str, entries: Mapping[str, _Entry]) -> list[_Entry]:
    """Returns the entries in the order of their keys, with the keys that the agent uses."""
    full = _full(prefix)
    return [
        replace(entry, key=prefix + key.removeprefix(full))
        for key, entry in sorted(entries.items(), key=lambda item: item[0])
        if key.startswith(full) and entry.value is not None
    ]
