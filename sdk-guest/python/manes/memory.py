"""The memory of agents. It outlives attempts, flows and the host.

The line ``memory = ["agent/*"]`` in the agent's section grants its own keys, ``flow/*`` the keys of
the current flow, and ``shared/*`` the keys of all agents::

    from manes import memory

    memory.put("agent/cities/ada", "Oslo")
    city = memory.get("agent/cities/ada").value

The attempt itself sees its changes at once. All others see them when the attempt ends successfully.
"""

from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

from manes import _data
from manes._call import HAS_HOST, call, interface

_memory: Any
if HAS_HOST:
    _memory = interface("manes_memory_memory_0_1_0")
else:
    from manes import _test_memory as _memory

#: Maximum number of entries that ``scan`` reads at once.
PAGE = 100


@dataclass(frozen=True)
class Entry:
    """An entry of the memory."""

    key: str
    #: A JSON value, or the text if it is not JSON.
    value: Any
    #: Each change of the key increases the version.
    version: int
    #: Time of the last change: RFC 3339, UTC.
    changed: str


@dataclass(frozen=True)
class Hit:
    """An entry that a search has found."""

    entry: Entry
    #: A part of the value, with the words that were found.
    excerpt: str


def get(key: str) -> Entry | None:
    """Returns the entry with this key, or None.

    All functions of this module raise Denied or Invalid.
    """
    found = call(_memory.get, key)
    return None if found is None else _entry(found)


def put(key: str, value: Any, expected: int | None = None) -> None:
    """Adds an entry or replaces its value, which needs a JSON form.

    With ``expected``, the entry must have this version; 0 means that there is no entry. Otherwise
    the function raises Conflict. If another attempt changes the entry before this one ends, the
    event is handled again.
    """
    call(_memory.put, key, _data.write(value), expected)


def append(prefix: str, value: Any) -> str:
    """Adds an entry with a new key that begins with ``prefix``, and returns the key.

    The key has the time of the call.
    """
    key: str = call(_memory.append, prefix, _data.write(value))
    return key


def remove(key: str, expected: int | None = None) -> None:
    """Removes an entry. ``expected`` means the same as in ``put``."""
    call(_memory.remove, key, expected)


def scan(prefix: str) -> Iterator[Entry]:
    """Returns all entries whose keys begin with ``prefix``, in the order of their keys."""
    after = ""
    while page := call(_memory.scan, prefix, after, PAGE):
        yield from map(_entry, page)
        after = page[-1].key


def search(prefix: str, words: str, limit: int = 10) -> list[Hit]:
    """Returns the entries below ``prefix`` that have at least one of the words, best first.

    Changes of this attempt are not found.
    """
    hits = call(_memory.search, prefix, words, limit)
    return [Hit(_entry(hit.entry), hit.excerpt) for hit in hits]


def add(key: str, amount: int = 1) -> None:
    """Adds to a counter, which is an entry with a whole number. A missing entry counts as 0.

    Attempts that add at the same time all count, and none of them starts again.
    """
    if isinstance(amount, bool) or not isinstance(amount, int):
        raise TypeError(f"the amount must be a whole number, not {amount!r:.80}")
    if not -(2**63) <= amount < 2**63:
        raise ValueError("the amount must be from -2**63 to 2**63 - 1")
    call(_memory.add, key, amount)


def add_member(prefix: str, member: str) -> None:
    """Adds a text to the set ``prefix``, which ends with a slash."""
    call(_memory.add_member, prefix, _member(member))


def remove_member(prefix: str, member: str) -> None:
    """Removes a text from a set. If another attempt adds it before this one ends, it stays."""
    call(_memory.remove_member, prefix, _member(member))


def members(prefix: str) -> list[str]:
    """Returns the texts in a set, in the order of their keys."""
    return [entry.value for entry in scan(prefix) if isinstance(entry.value, str)]


def _member(member: object) -> str:
    if not isinstance(member, str):
        raise TypeError(f"the member must be a text, not {member!r:.80}")
    return member


def _entry(entry: Any) -> Entry:
    try:
        value = _data.parse(entry.value)
    except ValueError:
        value = entry.value
    return Entry(entry.key, value, entry.version, entry.changed)
