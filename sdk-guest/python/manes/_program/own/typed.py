"""Arguments as plain JSON, which rules and people can read. Annotations give them their classes."""

import contextlib
import dataclasses
import importlib
import inspect
import json
import math
import sys
import types
import typing
from collections.abc import Iterable, Mapping
from decimal import Decimal
from enum import Enum
from typing import Any

from manes._program.own import crossing

#: The state of a graph has these classes, although its annotation may be just ``dict``.
_OF_STATES = {
    "Document": "langchain_core.documents",
    **dict.fromkeys(
        ["AIMessage", "AIMessageChunk", "HumanMessage", "SystemMessage", "ToolMessage"],
        "langchain_core.messages",
    ),
}
_COLLECTIONS: list[Any] = [frozenset, list, set, tuple]
_DEPTH_MAX = 50


def plain(value: Any, outer: tuple[int, ...] = ()) -> Any:
    """Returns what a rule sees of a value. Of one that is not data, it sees only the type."""
    if isinstance(value, Enum):
        return plain(value.value)
    if value is None or isinstance(value, bool | str):
        return value
    if isinstance(value, int):
        return value if abs(value) < 2**63 else str(value)
    if isinstance(value, float | Decimal):
        return float(value) if math.isfinite(value) else str(value)
    if isinstance(value, tuple(crossing.TEXTS)):
        return getattr(value, "isoformat", value.__str__)()
    if type(value).__name__.endswith(("Url", "Address", "timedelta")):
        return str(value)
    if id(value) not in outer and len(outer) < _DEPTH_MAX:
        outer = (*outer, id(value))
        if isinstance(value, list | tuple | set | frozenset):
            return [plain(each, outer) for each in value]
        fields = value if isinstance(value, Mapping) else crossing.fields_of(value)
        fields = dict(value) if _is_of_pydantic_1(type(value)) else fields
        if fields is not None:
            return {str(plain(key)): plain(each, outer) for key, each in fields.items()}
    return f"<{type(value).__name__}>"


def _is_of_pydantic_1(kind: type) -> bool:
    return hasattr(kind, "__config__") and hasattr(kind, "parse_obj") and not hasattr(kind, "invoke")


def write(value: Any, hint: Any) -> Any:
    """Returns data from which ``read`` makes an equal value: plain JSON if that is enough."""
    data = plain(value)
    with contextlib.suppress(Exception):
        again = read(data, hint)
        if type(again) is type(value) and again == value:
            return data
    data = crossing.encode(value)
    read(data, hint)
    return data


def read(data: Any, hint: Any) -> Any:
    """Returns the value of an argument."""
    if '"$":' in json.dumps(data):
        return crossing.decode(data, classes([hint]))
    return convert(data, hint)


def convert(data: Any, hint: Any) -> Any:
    """Gives plain data the classes of an annotation. Data that does not fit stays as it is."""
    kind: Any = typing.get_origin(hint) or hint
    inner = typing.get_args(hint)
    if kind is typing.Annotated:
        return convert(data, inner[0])
    if kind in (typing.Union, types.UnionType):
        for option in () if type(data) in inner else inner:
            with contextlib.suppress(ArithmeticError, TypeError, ValueError):
                if (value := convert(data, option)) is not data:
                    return value
        return data
    return _construct(data, kind, inner) if data is not None and isinstance(kind, type) else data


def _construct(data: Any, kind: Any, inner: tuple[Any, ...]) -> Any:
    if kind in crossing.TEXTS:
        return crossing.TEXTS[kind](str(data))
    if issubclass(kind, Enum):
        return kind(data)
    if isinstance(data, list) and kind in _COLLECTIONS:
        return kind(
            convert(each, inner[0] if len({*inner} - {...}) == 1 else None) for each in data
        )
    return _convert_object(data, kind, inner) if isinstance(data, dict) else data


def _convert_object(data: dict[str, Any], kind: Any, inner: tuple[Any, ...]) -> Any:
    if (is_old := _is_of_pydantic_1(kind)) or hasattr(kind, "model_validate"):
        aliases = {name: field.alias for name, field in (kind.__fields__ if is_old else kind.model_fields).items()}
        named = {aliases.get(key) or key: each for key, each in data.items()}
        if len(named) < len(data):
            raise ValueError("a field is given both by its name and by its alias")
        return (kind.parse_obj if is_old else kind.model_validate)(named)
    if kind is dict and inner:
        return {key: convert(each, inner[-1]) for key, each in data.items()}
    if hasattr(kind, "__dataclass_fields__"):
        fields = hints(kind)
        return kind(**{key: convert(each, fields.get(key)) for key, each in data.items()})
    return data


def hints(owner: Any) -> dict[str, Any]:
    """Returns those annotations of a function or a class that can be evaluated."""
    found = {}
    for part in reversed(owner.__mro__) if isinstance(owner, type) else [inspect.unwrap(owner)]:
        module = sys.modules.get(getattr(part, "__module__", ""))
        names = getattr(part, "__globals__", None) or getattr(module, "__dict__", {})
        with contextlib.suppress(NameError):
            for name, hint in getattr(part, "__annotations__", {}).items():
                with contextlib.suppress(Exception):
                    one = types.SimpleNamespace(__annotations__={name: hint})
                    found[name] = typing.get_type_hints(one, names)[name]
    return found


def classes(annotations: Iterable[Any]) -> crossing.Classes:
    """Offers only the classes of data that these annotations mention, also in their fields."""
    known: dict[str, Any] = {}
    pending = list(annotations)
    while pending:
        hint = pending.pop()
        pending += typing.get_args(hint)
        if isinstance(hint, type) and hint.__qualname__ not in known:
            is_record = dataclasses.is_dataclass(hint) or hasattr(hint, "model_construct")
            if is_record or {Enum, dict, tuple} & {*hint.__mro__}:
                known[hint.__qualname__] = hint
                fields = hints(hint)
                pending += (fields[name] for name in fields if not name.startswith(("_", "model_")))

    def find(full_name: str) -> Any:
        name = full_name.partition(":")[2]
        if name in _OF_STATES and full_name.startswith("langchain_core."):
            return getattr(importlib.import_module(_OF_STATES[name]), name)
        return known.get(name)

    return find


def by_name(signature: inspect.Signature, given: Any, named: Any) -> dict[str, Any]:
    """Returns all arguments of a call, including the defaults and those for ``**``."""
    bound = signature.bind(*given, **named)
    bound.apply_defaults()
    found: dict[str, Any] = {}
    for name, value in bound.arguments.items():
        kind = signature.parameters[name].kind
        if kind is inspect.Parameter.VAR_KEYWORD:
            found |= value
        else:
            found[name] = list(value) if kind is inspect.Parameter.VAR_POSITIONAL else value
    return found


def bind(signature: inspect.Signature, values: dict[str, Any]) -> inspect.BoundArguments:
    """The reverse of ``by_name``. It raises TypeError if the arguments do not fit."""
    given, named = list[Any](), dict(values)
    for name, parameter in signature.parameters.items():
        if name not in named or parameter.kind > parameter.VAR_POSITIONAL:
            break
        given += (
            named.pop(name) if parameter.kind is parameter.VAR_POSITIONAL else [named.pop(name)]
        )
    return signature.bind(*given, **named)
