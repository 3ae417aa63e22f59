"""The serialized values of a graph's channels, in all versions that an activation has written."""

from collections import UserDict
from typing import Any

from manes._prefixes import starts_with

#: The first bytes of a list contain its length, so they differ between its versions.
_HEAD = 3


class Versions(UserDict[tuple[Any, ...], Any]):
    """Maps a channel and a version to a kind and bytes.

    The versions of a growing list share their bytes. Otherwise a graph's messages would take memory
    in proportion to the square of its steps.
    """

    def __init__(self) -> None:
        super().__init__()
        self._newest: dict[tuple[Any, ...], bytearray] = {}

    def __setitem__(self, key: tuple[Any, ...], value: tuple[str, bytes]) -> None:
        kind, data = value
        shared = self._newest.get(key[:-1])
        if shared is None or not starts_with(data, shared, _HEAD):
            shared = self._newest[key[:-1]] = bytearray()
        shared += data[_HEAD + len(shared) :]
        self.data[key] = kind, data[:_HEAD], shared, len(shared)

    def __getitem__(self, key: tuple[Any, ...]) -> tuple[str, bytes]:
        kind, head, shared, length = self.data[key]
        return kind, head + shared[:length]
