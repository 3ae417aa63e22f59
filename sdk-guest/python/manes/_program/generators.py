"""The random generators whose state lies in memory. All activations would share it, and the host sees no draw."""

import functools
import os
import random
import sys
import uuid
import weakref
from collections.abc import Callable
from types import ModuleType
from typing import Any

from manes._program import activation, later
from manes._program.hooks import after_import, replace

_DRAWS = "draws a random value"
OF_UUID_UTILS = ("_uuid4_int", "_uuid7_int", "getnode", "uuid1", "uuid4", "uuid6", "uuid7", "uuid8")

_real_seed, _real_state = random.Random.seed, random.Random.getstate
#: The generators with a seed from the system. One with a chosen seed has to keep its sequence.
_unseeded: weakref.WeakKeyDictionary[random.Random, None] = weakref.WeakKeyDictionary()
#: The generators that wait for the seed of an event, each with the state that it must keep until then.
_waiting: dict[random.Random, object] = {}


def watch() -> None:
    """Starts to note the generators."""
    replace(random.Random, seed=_seed, getstate=_state)
    replace(random, seed=random._inst.seed, getstate=random._inst.getstate)
    if not activation.is_native:
        after_import("uuid_utils", _watch_ids)


def is_unseeded(generator: random.Random) -> bool:
    """Returns whether its seed comes from the system."""
    return generator is random._inst or generator in _unseeded


def skip_next_seed() -> None:
    """componentize-py calls ``random.seed()`` before the first export, when there may be no event."""
    replace(random, seed=lambda: replace(random, seed=random._inst.seed))


def renew() -> None:
    """Gives all generators a new seed."""
    every = [random._inst, *_unseeded]
    _seed_from_system({generator: number.to_bytes(4) for number, generator in enumerate(every)})


def check() -> None:
    """Gives up if a top level has drawn from a generator that waits for its seed."""
    for generator in _waiting:
        _check(generator)


def expose() -> None:
    """Lets such a draw call the host at once, so that a trace ends at its line."""

    def draw(generator: random.Random, real: Callable[..., object], *arguments: object) -> object:
        return os.urandom(1) if generator in _waiting else real(generator, *arguments)

    for name in ("random", "getrandbits"):
        setattr(random.Random, name, functools.partialmethod(draw, getattr(random.Random, name)))
        setattr(random, name, getattr(random._inst, name))


def _check(generator: random.Random) -> None:
    if generator in _waiting and _real_state(generator) != _waiting[generator]:
        # The line is no longer known. The host refuses this call, and then asks for a trace.
        os.urandom(1)
        later.give_up(_DRAWS)


def _seed_from_system(suffixes: dict[random.Random, bytes]) -> None:
    is_postponed = later.is_ahead

    def seed() -> None:
        # The original takes 2,496 bytes from the system, which are ten records.
        entropy = os.urandom(32)
        for generator, suffix in suffixes.items():
            if not is_postponed or generator in _waiting:
                _real_seed(generator, entropy + suffix)

    for generator in suffixes if is_postponed else ():
        # No program sets this state by chance.
        _real_seed(generator, __name__)
        _waiting[generator] = _real_state(generator)
    later.call(seed)


def _seed(self: random.Random, a: Any = None, version: int = 2) -> None:
    if later.is_ahead:
        _check(self)
    if a is None:
        _unseeded[self] = None
        _seed_from_system({self: b""})
    else:
        _real_seed(self, a, version)
        _unseeded.pop(self, None)
        _waiting.pop(self, None)


def _state(self: random.Random) -> tuple[Any, ...]:
    if later.is_ahead and self in _waiting:
        later.give_up("copies the state of a random generator")
    return _real_state(self)


def _watch_ids(module: ModuleType) -> None:
    replace(module, **{name: _Ids(vars(module)[name]) for name in OF_UUID_UTILS if name in vars(module)})


class _Ids:
    """A function of uuid_utils. Like the original, and unlike a function, it does not become a method in a class."""

    def __init__(self, real: Callable[..., object]) -> None:
        functools.update_wrapper(self, real)
        self._real, self.__module__ = real, "uuid_utils"

    def __reduce__(self) -> str:
        return self._real.__name__

    def __call__(self, *given: object, **named: object) -> object:
        if later.is_ahead:
            later.give_up(_DRAWS)
        if not activation.event and "uuid7" in self._real.__name__ and not any([*given, *named.values()]):
            # Its machine code would never go below the time of the build, and `readings` cannot reach it.
            library, number = sys.modules["uuid_utils"], vars(uuid)["uuid7"]().int
            # Its generator starts now, because that would take further random values from each event.
            library.uuid4()
            return number if self._real.__name__.endswith("_int") else library.UUID(int=number)
        return self._real(*given, **named)
