"""Reads and writes the JSON of requests to a model, of which each usually repeats the history of the one before."""

import json
import marshal
import re
from collections.abc import Callable
from typing import Any

from manes._prefixes import starts_with

_HISTORY = re.compile(rb'"(?:messages|input)": ?\[')
_DECODER = json.JSONDecoder()
#: In this version of marshal, the bytes of an item depend on neither other items nor counts of references.
_MARSHAL = 2
#: The bytes in which marshal writes the type and the length of a list.
_HEAD = 5
#: A history with more bytes is not remembered, because its copies would take too much memory.
_LIMIT = 2 * 1024 * 1024


class Reader:
    """Checks only the part of a history that is new."""

    def __init__(self) -> None:
        #: The last history without its brackets, if it ended with an object.
        self._checked = b""

    def without_history(self, content: bytes) -> Any:
        """Like ``json.loads``, but the first list with the name of a history may come back empty."""
        if len(content) > _LIMIT or not (found := _HISTORY.search(content)):
            return json.loads(content.decode())
        start, checked = found.end(), self._checked
        is_continued = checked and starts_with(content, checked, start)
        rest = (b"[{}" + content[start + len(checked) :] if is_continued else content[start - 1 :]).decode()
        tail = rest[_DECODER.raw_decode(rest)[1] - 1 :].encode()
        items = content[start : -len(tail)]
        self._checked = items if items.endswith(b"}") else b""
        return json.loads((content[:start] + tail).decode())


class Writer:
    """Encodes only the part of a history that is new. It needs an encoder that writes no spaces."""

    def __init__(self, encode: Callable[[Any], bytes]) -> None:
        self._encode = encode
        #: The items of the last history: their number, their bytes from marshal, and their JSON.
        self._last = 0, b"", b""

    def __call__(self, body: Any) -> bytes:
        name = "messages" if type(body) is dict and "messages" in body else "input"
        if type(body) is not dict or type(items := body.get(name)) is not list or not (image := _image(items)):
            return self._encode(body)
        opening = f'"{name}":['.encode()
        around = self._encode(body | {name: []}).split(opening)
        if len(around) != 2:
            return self._encode(body)
        count, earlier, text = self._last
        if not starts_with(image, earlier, _HEAD):
            count, text = 0, b""
        text = b",".join(filter(None, (text, self._encode(items[count:])[1:-1])))
        self._last = len(items), image[_HEAD:], text
        return b"".join((around[0], opening, text, around[1]))


def _image(items: list[Any]) -> bytes | None:
    """Unlike ``==``, these bytes tell 1 from True, and show the order of keys."""
    try:
        image = marshal.dumps(items, _MARSHAL)
    except ValueError:
        return None
    return image if len(image) <= _LIMIT else None
