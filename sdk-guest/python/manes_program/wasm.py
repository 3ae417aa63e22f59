"""Two edits of a component from componentize-py, whose core modules all lie at its top level and share one memory."""

import itertools
import re
from collections.abc import Iterable, Iterator

_HEADER_BYTES = 8
_PAGE_BYTES = 1 << 16
#: The ids of the sections of a component, and of those of a module.
_MODULE, _INSTANCES = 1, 2
_MEMORY, _EXPORTS, _DATA, _DATA_COUNT = 5, 7, 11, 12
#: A new memory is filled with zeros, so the data leaves long runs of them out.
_GAP = re.compile(bytes(4096) + b"\0*")


class _Reader:
    def __init__(self, data: bytes) -> None:
        self._data, self._at = data, 0

    def number(self) -> int:
        value = 0
        for shift in itertools.count(0, 7):
            byte = self._data[self._at]
            self._at += 1
            value |= (byte & 0x7F) << shift
            if byte < 0x80:
                break
        return value

    def sized(self) -> bytes:
        size = self.number()
        self._at += size
        return self._data[self._at - size : self._at]

    def named(self) -> list[bytes]:
        """Reads a list of exports or arguments, each with a name, a kind and an index. Returns the names."""
        return [(self.sized(), self.number(), self.number())[0] for _ in range(self.number())]

    def sections(self) -> Iterator[tuple[int, bytes]]:
        self._at = _HEADER_BYTES
        while self._at < len(self._data):
            yield self.number(), self.sized()


def _number(value: int, is_signed: bool = False) -> bytes:
    if value < (0x40 if is_signed else 0x80):
        return bytes([value])
    return bytes([value & 0x7F | 0x80]) + _number(value >> 7, is_signed)


def _sized(content: bytes) -> bytes:
    return _number(len(content)) + content


def _list(items: list[bytes]) -> bytes:
    return _number(len(items)) + b"".join(items)


def _joined(sections: Iterable[tuple[int, bytes]]) -> bytes:
    return b"".join(bytes([kind]) + _sized(content) for kind, content in sections)


def with_module(component: bytes, module: bytes, imports: Iterable[str]) -> bytes:
    """Adds a module that starts after all others.

    It imports each of these names from a module of the same name, and gets the first export that is called so.
    """
    exports: list[list[bytes]] = []
    instances: list[list[bytes]] = []
    for kind, content in _Reader(component).sections():
        reader = _Reader(content)
        if kind == _MODULE:
            exports.append(_Reader(dict(reader.sections()).get(_EXPORTS, b"\0")).named())
        for _ in range(reader.number() if kind == _INSTANCES else 0):
            # An instance is either that of a module, or a bundle of exports that exist already.
            instances.append(exports[reader.number()] if reader.number() == 0 else [])
            reader.named()
    arguments = []
    for name in map(str.encode, imports):
        exporter = [name in names for names in instances].index(True)
        arguments.append(_sized(name) + b"\x12" + _number(exporter))
    instance = b"\0" + _number(len(exports)) + _list(arguments)
    return component + _joined([(_MODULE, module), (_INSTANCES, _list([instance]))])


def with_memory(component: bytes, memory: bytes) -> bytes:
    """Replaces the size and the content with which the memory starts."""
    sections = (
        (kind, _module_with_memory(content, memory) if kind == _MODULE else content)
        for kind, content in _Reader(component).sections()
    )
    return component[:_HEADER_BYTES] + _joined(sections)


def _module_with_memory(module: bytes, memory: bytes) -> bytes:
    sections = list(_Reader(module).sections())
    if _MEMORY not in dict(sections):
        return module
    edges = [0, *(edge for gap in _GAP.finditer(memory) for edge in gap.span()), len(memory)]
    segments = [
        # Each is active, at the address that `i32.const` gives.
        b"\0\x41" + _number(start, is_signed=True) + b"\x0b" + _sized(memory[start:end])
        for start, end in zip(edges[::2], edges[1::2], strict=True)
    ]
    new = {
        _MEMORY: _list([b"\0" + _number(len(memory) // _PAGE_BYTES)]),
        _DATA: _list(segments),
        _DATA_COUNT: _number(len(segments)),
    }
    replaced = ((kind, new.get(kind, content)) for kind, content in sections)
    return module[:_HEADER_BYTES] + _joined(replaced)
