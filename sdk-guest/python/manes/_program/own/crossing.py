"""Values as JSON data. What JSON lacks is written as ``{"$": KIND, "v": CONTENT}``."""

import collections
import dataclasses
import datetime
import math
from collections.abc import Callable, Mapping
from decimal import Decimal
from enum import Enum
from pathlib import Path
from types import SimpleNamespace
from typing import Any
from uuid import UUID

#: Returns the class for ``MODULE:NAME``, or None. The receiver decides which classes it offers.
Classes = Callable[[str], Any]

#: The objects that `outside` names, or their stand-ins. Each crosses as its name.
variables: dict[str, object] = {}
#: The types that are written as texts, each with its parser. A subclass comes before its base.
TEXTS: dict[type, Callable[[str], Any]] = {
    datetime.datetime: datetime.datetime.fromisoformat,
    datetime.date: datetime.date.fromisoformat,
    datetime.time: datetime.time.fromisoformat,
    Decimal: Decimal,
    Path: Path,
    UUID: UUID,
    complex: complex,
}
_MAKERS: dict[str, Callable[[Any], Any]] = {
    **{kind.__name__: parse for kind, parse in TEXTS.items()},
    **{kind.__name__: kind for kind in (dict, float, frozenset, int, set, tuple)},
    "bytes": lambda pair: bytes(*pair),
    "counter": collections.Counter,
    "namespace": lambda fields: SimpleNamespace(**fields),
    "timedelta": lambda parts: datetime.timedelta(*parts),
    "variable": variables.__getitem__,
}


class CannotCross(TypeError):
    """A value cannot pass between the sandbox and the outside process."""


def class_name(kind: type) -> str:
    """Returns ``MODULE:NAME``."""
    return f"{kind.__module__}:{kind.__qualname__}"


def readable(content: bytes) -> list[str]:
    """Returns a text and its encoding. In base64, the host could not find a credential."""
    try:
        return [content.decode(), "utf-8"]
    except UnicodeDecodeError:
        return [content.decode("latin-1"), "latin-1"]


def fields_of(value: Any) -> dict[str, Any] | None:
    """Returns the fields of a dataclass or of a pydantic model."""
    if dataclasses.is_dataclass(type(value)):
        return {each.name: getattr(value, each.name) for each in dataclasses.fields(value)}
    # Tools, retrievers and clients of models are pydantic models too, but are no data.
    if hasattr(type(value), "model_construct") and not hasattr(type(value), "invoke"):
        fields = {name: getattr(value, name) for name in type(value).model_fields}
        return fields | dict(value.model_extra or {})
    return None


def encode(value: Any) -> Any:
    """Returns the data for a value, or raises CannotCross."""
    try:
        return _encode(value)
    except RecursionError:
        raise CannotCross("a value that contains itself is not data") from None


def _encode(value: Any) -> Any:
    kind = type(value)
    for name, variable in variables.items():
        if value is variable:
            return _tagged("variable", name)
    if isinstance(value, Enum):
        return _tagged("enum", value.value, kind)
    if kind.__module__ == "numpy" and getattr(value, "shape", None) == ():
        # With nanoseconds, `item` would return a number.
        is_time = value.dtype.kind in "mM"
        return _encode((value.astype(f"{value.dtype.kind}8[us]") if is_time else value).item())
    if value is None or isinstance(value, bool | str):
        return value
    if kind.__name__ in ("NAType", "NaTType"):
        return None
    if isinstance(value, int):
        return value if abs(value) <= 2**53 else _tagged("int", str(value))
    if isinstance(value, float):
        return value if math.isfinite(value) else _tagged("float", str(value))
    if isinstance(value, list):
        return [_encode(each) for each in value]
    if isinstance(value, collections.Counter):
        return _tagged("counter", dict(value))
    if isinstance(value, Mapping):
        if all(type(key) is str and key != "$" for key in value):
            return {key: _encode(each) for key, each in value.items()}
        return _tagged("dict", [list(pair) for pair in value.items()])
    return _encode_object(value, kind)


def _encode_object(value: Any, kind: type) -> Any:
    if hasattr(kind, "_asdict"):
        return _tagged("row", [list(value._fields), list(value)], kind)
    for base in (tuple, set, frozenset):
        if isinstance(value, base):
            return _tagged(base.__name__, list(value))
    for textual in TEXTS:
        if isinstance(value, textual):
            return _tagged(textual.__name__, str(value))
    if isinstance(value, bytes | bytearray | memoryview):
        return _tagged("bytes", readable(bytes(value)))
    if isinstance(value, datetime.timedelta):
        return _tagged("timedelta", [value.days, value.seconds, value.microseconds])
    if isinstance(value, SimpleNamespace):
        return _tagged("namespace", vars(value))
    if (fields := fields_of(value)) is not None:
        given = sorted(getattr(value, "model_fields_set", ()))
        return _tagged("object", [fields, given], kind)
    raise CannotCross(f"a {kind.__module__.partition('.')[0]}.{kind.__name__} is not data")


def _tagged(tag: str, content: Any, kind: type | None = None) -> dict[str, Any]:
    return {"$": tag, "v": _encode(content)} | ({"class": class_name(kind)} if kind else {})


def decode(data: Any, classes: Classes) -> Any:
    """Returns the value for the result of ``encode``."""
    if isinstance(data, list):
        return [decode(each, classes) for each in data]
    if not isinstance(data, dict):
        return data
    if "$" not in data:
        return {key: decode(each, classes) for key, each in data.items()}
    if data.keys() - {"$", "v", "class"}:
        raise ValueError("a tagged value has further fields, which only the rules would see")
    tag, content = data["$"], decode(data["v"], classes)
    if tag in _MAKERS:
        return _MAKERS[tag](content)
    kind = classes(data["class"])
    if tag == "row":
        if not hasattr(kind, "_make"):
            make: Any = collections.namedtuple
            kind = make("Row", content[0], rename=True)
            kind.__repr__ = tuple.__repr__
        return kind._make(content[1])
    if tag == "enum" and kind and issubclass(kind, Enum):
        return kind(content)
    if hasattr(kind, "model_construct"):
        return kind.model_construct(set(content[1]), **content[0])
    if hasattr(kind, "__dataclass_fields__"):
        return instance(
            kind, {each.name: content[0][each.name] for each in dataclasses.fields(kind)}
        )
    raise CannotCross(f"the other side does not know the class {data['class']}")


def instance(kind: Any, attributes: dict[str, Any]) -> Any:
    """Returns an object with these attributes. Its constructor has run on the other side."""
    made = kind.model_construct() if hasattr(kind, "model_construct") else object.__new__(kind)
    for name, value in attributes.items():
        object.__setattr__(made, name, value)
    return made
