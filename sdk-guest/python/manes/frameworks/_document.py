"""A text in the memory of the thread that may be longer than an entry."""

import functools
from urllib.parse import quote

from manes import memory
from manes._call import HAS_HOST
from manes._program import activation, credentials

#: Characters in one entry. A text that grows at its end rewrites only its last entry.
PART = 16 * 1024


class Document:
    """The entries below ``thread/NAME/…/``. Creating a document reads them."""

    def __init__(self, *names: str, below: str = "thread/") -> None:
        self._prefix = below + "".join(quote(name, safe="") + "/" for name in names)
        self._is_stored = activation.event is None or bool(activation.event.thread)
        if not self._is_stored:
            activation.warn_once(
                "the event has no thread, so its conversation is not kept; "
                "name one with `--thread`, or with `metadata.thread` in a chat request"
            )
        entries = list(memory.scan(self._prefix)) if self._is_stored else []
        self._parts = {entry.key: entry.value for entry in entries}
        self._head = self._prefix + "parts"
        self._parts.pop(self._head, None)
        self._version: int | None = next((e.version for e in entries if e.key == self._head), 0)

    def read(self) -> str:
        """Returns the text, which is empty at first."""
        return "".join(self._parts.values())

    def write(self, text: str) -> None:
        """Replaces the text."""
        text = credentials.concealed_in_json(text)
        parts = {
            f"{self._prefix}{start // PART:06}": text[start : start + PART]
            for start in range(0, len(text), PART)
        }
        if self._is_stored and parts != self._parts:
            self._store(parts)
        self._parts = parts

    def _store(self, parts: dict[str, str]) -> None:
        if self._version is not None or len(parts) != len(self._parts):
            # All writers change this entry, so the parts of two attempts are never mixed.
            memory.put(self._head, len(parts), self._version)
        for key, part in parts.items():
            if self._parts.get(key) != part:
                memory.put(key, part)
        for key in sorted(self._parts.keys() - parts.keys()):
            memory.remove(key)
        self._version = None


#: Returns a document, which an activation reads only once. A unit test spans many activations.
open_document = functools.lru_cache(None if HAS_HOST else 0)(Document)
