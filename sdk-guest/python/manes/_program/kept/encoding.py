"""Objects of a program as JSON.

Unlike a pickle, such a text cannot name an arbitrary function to call. Other agents may write to the same memory.
"""

import base64
import collections
import copyreg
import datetime
import decimal
import enum
import functools
import importlib
import inspect
import pathlib
import re
import types
from collections.abc import Mapping
from typing import Any

from manes._program import activation, credentials
from manes._program.kept import clients

#: Packages whose objects are connections, or state that Manes lends in another way.
MACHINERY = frozenset(
    "_thread aiohttp asyncio concurrent fastapi httpcore httpx langgraph langsmith logging manes "
    "opentelemetry queue requests rich sqlalchemy starlette threading urllib3 weakref".split()
)

_NEW = vars(copyreg)["__newobj__"]
#: The classes that are called to make a value again.
_CALLED = (
    *(bool, dict, float, frozenset, int, list, set, str, tuple),
    *(collections.Counter, collections.OrderedDict, collections.defaultdict, collections.deque),
    *(datetime.date, datetime.datetime, datetime.time, datetime.timedelta, datetime.timezone),
    *(decimal.Decimal, pathlib.PosixPath, pathlib.PurePosixPath, types.SimpleNamespace),
    *(bytearray, range, slice, pathlib.PureWindowsPath),
)
#: What else only makes a value, from modules that few programs load.
_MAKERS = re.compile(
    r"fractions:Fraction|ipaddress:IPv[46](Address|Interface|Network)|pytz:(_p|_UTC|FixedOffset)"
    r"|re:_compile|time:struct_time|zoneinfo:ZoneInfo\._unpickle"
)


def is_plain(value: object) -> bool:
    """Returns whether a value is its own JSON form."""
    return value is None or type(value) in (bool, float, int, str)


class Encoder:
    """``paths`` names the objects that the program makes at each start, by their ids."""

    def __init__(self, paths: Mapping[int, str]) -> None:
        self._paths = paths
        #: Whether to keep what an agent holds beside its data: the clients of providers, and its own methods.
        self.with_clients = False
        #: The number of each new object. It stays alive here, so that no other one gets its id.
        self._seen: dict[int, tuple[int, object]] = {}

    def encode(self, value: object) -> Any:
        """Raises TypeError for what cannot be kept, and is then as it was before."""
        before = len(self._seen)
        try:
            return self._encode(value)
        except Exception as error:
            while len(self._seen) > before:
                self._seen.popitem()
            raise TypeError(str(error)) from None

    def _encode(self, value: Any) -> Any:
        kind = type(value)
        if is_plain(value):
            return value
        if id(value) in self._paths:
            return {"at": self._paths[id(value)]}
        if id(value) in self._seen:
            return {"same": self._seen[id(value)][0]}
        if kind is bytes:
            return {"bytes": base64.b64encode(credentials.concealed(value)).decode()}
        if kind is tuple:
            return {"tuple": list(map(self._encode, value))}
        if kind is type and value in _CALLED:
            return {"class": _name(value)}
        if isinstance(value, enum.Enum):
            return {"call": _name(kind), "with": [self._encode(value.value)]}
        if kind not in (dict, list):
            return self._object(value)
        self._seen[id(value)] = len(self._seen), value
        return (
            list(map(self._encode, value)) if kind is list else {"dict": self._pairs(value.items())}
        )

    def _pairs(self, pairs: Any) -> list[Any]:
        return [[self._encode(key), self._encode(item)] for key, item in pairs]

    def _object(self, value: Any) -> Any:
        kind = type(value)
        if self.with_clients and (client := clients.describe(value)):
            return client
        if self.with_clients and kind is types.MethodType:
            if _own_method(value.__self__, value.__name__) == value:
                return {"method": value.__name__, "of": self._encode(value.__self__)}
        is_code = isinstance(value, type | types.FunctionType | types.MethodType)
        if is_code or kind.__module__.partition(".")[0] in MACHINERY:
            raise TypeError(f"it holds an object of the type {kind.__name__}")
        reduce = copyreg.dispatch_table[kind] if kind is re.Pattern else lambda each: each.__reduce_ex__(4)
        reduced: list[Any] = [*reduce(value), None, None, None]
        make, arguments, state, items, pairs = reduced[:5]
        maker = f"{getattr(make, '__module__', None) or kind.__module__}:{getattr(make, '__qualname__', '')}"
        if make is _NEW:
            found = {"new": _name(kind), "with": list(map(self._encode, arguments[1:]))}
        elif _MAKERS.fullmatch(maker):
            found = {"call": maker, "with": list(map(self._encode, arguments))}
        elif make in _CALLED or (make is kind and isinstance(value, datetime.tzinfo)):
            found = {"call": _name(make), "with": list(map(self._encode, arguments))}
        else:
            raise TypeError(f"it holds an object of the type {kind.__name__}")
        self._seen[id(value)] = len(self._seen), value
        found["items"], found["pairs"] = (
            list(map(self._encode, items or ())),
            self._pairs(pairs or ()),
        )
        return found | {"state": self._encode(state)}


class Decoder:
    """Raises LookupError with the name of an object or a class that the program no longer has."""

    def __init__(self, objects: Mapping[str, object]) -> None:
        self._objects = objects
        self._seen: list[object] = []

    def decode(self, given: Any) -> Any:
        """Takes the values in the order in which they were encoded."""
        value: Any
        match given:
            case {"at": path}:
                return self._objects[path]
            case {"same": number}:
                return self._seen[number]
            case {"bytes": text}:
                return base64.b64decode(text)
            case {"tuple": items}:
                return tuple(map(self.decode, items))
            case {"class": name}:
                return _called(name)
            case {"client": _}:
                return clients.make(given)
            case {"method": name, "of": owner}:
                return _own_method(self.decode(owner), name)
            case {"dict": pairs}:
                self._seen.append(value := {})
                value.update((self.decode(key), self.decode(item)) for key, item in pairs)
            case [*items]:
                self._seen.append(value := [])
                value.extend(map(self.decode, items))
            case {"with": arguments}:
                return self._object(given, list(map(self.decode, arguments)))
            case _:
                return given
        return value

    def _object(self, given: dict[str, Any], arguments: list[Any]) -> Any:
        if "new" in given:
            value = _NEW(_class(given["new"]), *arguments)
        else:
            value = _called(given["call"])(*arguments)
        if isinstance(value, enum.Enum):
            return value
        self._seen.append(value)
        for item in given["items"]:
            value.append(self.decode(item))
        for key, item in given["pairs"]:
            key = self.decode(key)
            value[key] = self.decode(item)
        state = self.decode(given["state"])
        if state is not None and hasattr(type(value), "__setstate__"):
            value.__setstate__(state)
        elif state:
            fields, slots = state if isinstance(state, tuple) else (state, {})
            for name, item in slots.items():
                object.__setattr__(value, name, item)
            if fields:
                vars(value).update(fields)
        kind = type(value)
        declared = vars(kind).get("__pydantic_fields__") or getattr(
            kind, "__dataclass_fields__", {}
        )
        stored = (
            name for name in declared if not re.search("ClassVar|InitVar", str(declared[name]))
        )
        if not all(hasattr(value, name) for name in stored):
            raise LookupError(f"the same fields in the class {kind.__name__}")
        return value


def _own_method(owner: object, name: str) -> types.MethodType:
    function: Any = getattr(type(owner), name, None)
    # A rule puts a wrapper around the method.
    inner = inspect.unwrap(function)
    if not isinstance(inner, types.FunctionType) or inner.__code__.co_filename not in activation.own_files:
        raise LookupError(f"the method {name}")
    return types.MethodType(function, owner)


def _name(kind: type) -> str:
    """A class that pydantic has made for ``Model[Parameter]`` has no name to be found by."""
    generic = getattr(kind, "__pydantic_generic_metadata__", {}).get("origin")
    kind = generic or kind
    name = f"{kind.__module__}:{kind.__qualname__}"
    # Each run of a page defines its classes anew.
    if "<locals>" in name or (_class(name) is not kind and not (activation.is_native and name[:9] == "__main__:")):
        raise TypeError(f"its class {kind.__name__} is not at the top level of a module")
    return name


def _find(name: str) -> Any:
    module, _, inner = name.partition(":")
    try:
        return functools.reduce(getattr, inner.split("."), importlib.import_module(module))
    except (AttributeError, ImportError):
        raise LookupError(f"the class {inner}") from None


def _class(name: str) -> type:
    if not isinstance(found := _find(name), type):
        raise LookupError(f"the class {name.partition(':')[2]}")
    return found


def _called(name: str) -> Any:
    if _MAKERS.fullmatch(name):
        return _find(name)
    kind = _class(name)
    if kind not in _CALLED and not issubclass(kind, enum.Enum | datetime.tzinfo):
        raise LookupError(f"the class {name}")
    return kind
