"""Exceptions as data, and results as texts for people."""

import contextlib
import json
from typing import Any

from manes._program.own import crossing, typed

_TEXT_BYTES_MAX = 16 << 10


def text_of(result: Any) -> str:
    """Returns what flows and streams show of a value or an exception."""
    if isinstance(result, BaseException):
        result = f"{type(result).__name__}: {result}"
    text = (
        result if isinstance(result, str) else json.dumps(typed.plain(result), ensure_ascii=False)
    )
    return text.encode(errors="replace")[:_TEXT_BYTES_MAX].decode(errors="ignore")


def with_text(result: Any, text: str) -> Any:
    """Returns a value like this one whose ``text_of`` is the text. If that would lose anything, it returns this one."""
    # The cut can fall into a character.
    if len(text.encode()) > _TEXT_BYTES_MAX - 4:
        return result
    if type(result) is str:
        return text
    with contextlib.suppress(Exception):
        same, other = (typed.convert(json.loads(each), type(result)) for each in (text_of(result), text))
        if same == result and type(other) is type(result) and text_of(other) == text:
            return other
    return result


def encode(error: BaseException) -> dict[str, Any]:
    """Returns the classes of an exception, its message, and those attributes that are data."""
    attributes = {}
    for name in ("args", "code", "errno", "filename", "strerror", *vars(error)):
        with contextlib.suppress(AttributeError, crossing.CannotCross):
            if (value := getattr(error, name)) is not None or name in vars(error):
                attributes[name] = crossing.encode(value)
    kinds = [kind for kind in type(error).__mro__ if issubclass(kind, BaseException)]
    names = [crossing.class_name(kind) for kind in kinds]
    return {"classes": names, "message": str(error), "attributes": attributes}


def decode(data: dict[str, Any], classes: crossing.Classes) -> BaseException:
    """Returns an exception of the nearest class that this side has, with its name and message."""
    name, message = data["classes"][0].partition(":")[2], data["message"]

    def create(kind: Any) -> BaseException:
        error: BaseException = kind.__new__(kind)
        error.args = (message,)
        for attribute, value in data["attributes"].items():
            with contextlib.suppress(AttributeError, TypeError):
                setattr(error, attribute, crossing.decode(value, classes))
        return error

    known = dict.fromkeys(map(classes, data["classes"]))
    bases = [kind for kind in known if kind is not None and issubclass(kind, BaseException)]
    with contextlib.suppress(Exception):
        error = create(bases[0])
        is_whole = all(isinstance(error, base) for base in bases)
        if is_whole and bases[0].__qualname__ == name and str(error) == message:
            return error
    methods = {"__str__": lambda _: message, "__repr__": BaseException.__repr__}
    for first in range(len(bases)):
        # Some classes allow no subclass, and a placeholder lacks its real bases.
        with contextlib.suppress(TypeError):
            return create(type(name, tuple(bases[first:]), methods))
    return RuntimeError(message)
