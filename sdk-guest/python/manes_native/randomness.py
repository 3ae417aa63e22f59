"""Derives random values from the seed of the event. OpenSSL and other machine code keep their own sources."""

import functools
import hashlib
import os
import random
import sys
import tempfile
import uuid
from typing import Any

from manes._program import fresh, generators, later, seeds
from manes._program.hooks import after_import, replace

from manes_native import channel, strands
from manes_native.wrapping import wrap

#: These modules only pass a request for random values on.
_BETWEEN = {__name__, "random", "secrets", "tempfile", "uuid"}
_BETWEEN |= {each.__name__ for each in (fresh, generators, later, seeds)}
#: True if the program has chosen the sequence of the module ``random``.
_is_chosen = False
#: The generators without a chosen seed that libraries have taken from numpy before the event.
_of_numpy: list[Any] = []


def install() -> None:
    """Call it before any library is imported. Values are truly random until the event arrives."""
    fresh.watch()
    wrap(os, "urandom", _urandom)
    replace(random, _urandom=os.urandom)
    for name in filter(str.islower, random.__all__):
        wrap(random, name, _choose if name in ("seed", "setstate") else functools.partial(_draw, name))
    replace(vars(tempfile)["_RandomNameSequence"], rng=property(lambda _: _generator()))
    for name in ("fastuuid", "uuid_utils", "uuid_utils.compat"):
        after_import(name, _adapt_ids)
    after_import("numpy.random", lambda numpy: wrap(numpy, "default_rng", _default_rng))


def renew() -> None:
    """Seeds the generators that libraries have created before the event."""
    fresh.renew()
    # The first search for this folder draws a name, and would otherwise fall to whichever task is quickest.
    tempfile.gettempdir()
    if numpy := sys.modules.get("numpy.random"):
        numpy.seed(list(_derive("numpy", 32)))
    for bits in _of_numpy:
        bits.state = type(bits)(list(_derive("numpy", 32))).state


def _default_rng(real: Any, seed: object = None) -> Any:
    generator = real(seed)
    if seed is None and not channel.opening:
        _of_numpy.append(generator.bit_generator)
    return generator


def _adapt_ids(module: Any) -> None:
    """LangChain and litellm take the ids of messages from machine code."""

    def create(own: Any, real: Any, /, *given: Any, **named: Any) -> Any:
        seeds.note()
        is_plain = all(each is None for each in (*given, *named.values()))
        return module.UUID(str(own())) if strands.first and is_plain else real(*given, **named)

    for name, own in (("uuid4", uuid.uuid4), ("uuid7", _uuid7)):
        if hasattr(module, name):
            wrap(module, name, functools.partial(create, own))


def _uuid7() -> uuid.UUID:
    """The ids of a strand increase, also while its clock stands."""
    strand = strands.current()
    milliseconds, count = divmod(max(strand.time // 1000 << 12, strand.last_id + 1), 1 << 12)
    strand.last_id = milliseconds << 12 | count
    return uuid.UUID(int=milliseconds << 80 | 7 << 76 | count << 64 | 2 << 62 | int.from_bytes(os.urandom(8)) >> 2)


def _consumer() -> str:
    frame = sys._getframe(2)
    while frame.f_back and frame.f_globals.get("__name__") in _BETWEEN:
        frame = frame.f_back
    return f"{frame.f_globals.get('__name__')}:{frame.f_code.co_name}"


def _derive(consumer: str, size: int) -> bytes:
    return hashlib.shake_256((channel.opening["seed"] + strands.current().next_name(consumer)).encode()).digest(size)


def _urandom(real: Any, size: int) -> Any:
    seeds.note()
    is_real = not strands.first or channel.opening.get("real_random") or size < 0
    return real(size) if is_real else _derive(_consumer(), size)


def _generator() -> random.Random:
    if not strands.first:
        return random.Random()
    known, consumer = strands.current().generators, _consumer()
    if consumer not in known:
        known[consumer] = random.Random(_derive(consumer, 32))
    return known[consumer]


def _draw(name: str, real: Any, /, *given: Any, **named: Any) -> Any:
    seeds.note()
    return (real if _is_chosen or not strands.first else getattr(_generator(), name))(*given, **named)


def _choose(real: Any, /, *given: Any, **named: Any) -> None:
    global _is_chosen
    real(*given, **named)
    _is_chosen = bool(strands.first) and [*given, *named.values(), None][0] is not None
