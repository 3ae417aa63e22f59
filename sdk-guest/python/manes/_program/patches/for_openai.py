"""Spares OpenAI's client from encoding every earlier message again, and from comparing it with the types of its API.

That comparison renames fields, formats dates and dumps models. So it cannot change plain JSON without a renamed field.
"""

import functools
import inspect
from typing import Any, get_args

from manes._program import bodies
from manes._program.hooks import after_import, patch

#: The lists in a request that each step of a conversation repeats.
_REPEATED = ("messages", "input", "tools")
_SCALARS = frozenset({str, int, float, bool, type(None)})
#: Holds the place of an item that the client has to transform.
_PENDING = object()


class _NotPlain(Exception):
    """The client may change this value."""


def install() -> None:
    after_import("openai._utils._transform", _adapt)
    after_import("openai._utils._json", _adapt_encoder)


def _adapt_encoder(module: Any) -> None:
    real = getattr(module, "openapi_dumps", None)
    if real and len(inspect.signature(real).parameters) == 1 and real({"a": [1, {}]}) == b'{"a":[1,{}]}':
        patch(module, openapi_dumps=bodies.Writer(real))


def _adapt(module: Any) -> None:
    """A release with other functions stays as it is, because this patch only saves time."""
    if not vars(module).keys() >= {"transform", "async_transform", "get_type_hints", "is_typeddict", "PropertyInfo"}:
        return
    real, real_async = module.transform, module.async_transform

    def transform(data: Any, expected_type: Any) -> Any:
        rest, lists = _split(module, data, expected_type)
        return _joined(_plain(module, rest, expected_type) or real(rest, expected_type), lists)

    async def async_transform(data: Any, expected_type: Any) -> Any:
        rest, lists = _split(module, data, expected_type)
        return _joined(_plain(module, rest, expected_type) or await real_async(rest, expected_type), lists)

    patch(module, transform=transform, async_transform=async_transform)


def _split(module: Any, data: Any, kind: Any) -> tuple[Any, dict[str, list[Any]]]:
    """Returns the request without its plain items, and the lists with only those."""
    if type(data) is not dict or not (names := [name for name in _REPEATED if type(data.get(name)) is list]):
        return data, {}
    renamed = _renamed(module, kind)
    lists = {name: [_item(each, renamed) for each in data[name]] for name in names if name not in renamed}
    rest = {name: [data[name][at] for at, each in enumerate(lists[name]) if each is _PENDING] for name in lists}
    return data | rest, lists


def _plain(module: Any, data: Any, kind: Any) -> Any:
    """Returns the given parameters of a conversation if all are plain. Releases with ``is_given`` drop the others."""
    is_given = getattr(module, "is_given", None)
    if not is_given or type(data) is not dict or data.keys().isdisjoint(_REPEATED) or not module.is_typeddict(kind):
        return None
    given = _item({name: value for name, value in data.items() if is_given(value)}, _renamed(module, kind))
    return None if given is _PENDING else given


def _joined(request: Any, lists: dict[str, list[Any]]) -> Any:
    for name, items in lists.items():
        transformed = iter(request[name])
        request[name] = [next(transformed) if each is _PENDING else each for each in items]
    return request


def _item(value: Any, renamed: frozenset[str]) -> Any:
    try:
        return _copy(value, renamed)
    except _NotPlain:
        return _PENDING


def _copy(value: Any, renamed: frozenset[str]) -> Any:
    """The program may change its messages before the client has sent them."""
    kind = type(value)
    if kind is dict and renamed.isdisjoint(value):
        copy = value.copy()
        for key in copy:
            if type(copy[key]) not in _SCALARS:
                copy[key] = _copy(copy[key], renamed)
        return copy
    if kind is list:
        return [_copy(each, renamed) for each in value]
    if kind in _SCALARS:
        return value
    raise _NotPlain


@functools.cache
def _renamed(module: Any, kind: Any) -> frozenset[str]:
    """Returns the fields anywhere inside a type that the client sends under another name."""
    waiting: list[tuple[str, Any]] = [("", kind)]
    seen, names = set(), set()
    for name, each in waiting:
        if isinstance(each, module.PropertyInfo) and each.alias is not None:
            names.add(name)
        elif not module.is_typeddict(each):
            inner = [each.__value__] if hasattr(each, "__value__") and id(each) not in seen else get_args(each)
            waiting += [(name, part) for part in inner]
        elif id(each) not in seen:
            waiting += module.get_type_hints(each, include_extras=True).items()
        seen.add(id(each))
    return frozenset(names)
