"""Keeps the state of the build out of activations, which all start from one snapshot."""

import contextlib
import os
import random
import sys
import time
import weakref
from collections.abc import Callable
from typing import Any

from manes._program import activation, readings
from manes._program.hooks import replace

#: Random values that libraries create when they are imported: module, name and a new value.
_CONSTANTS: list[tuple[str, str, Callable[[], object]]] = [
    ("openai.lib.bedrock", "_LEGACY_SIGNATURE_KEY", lambda: os.urandom(32)),
    (
        "langchain.agents.middleware.internal_call_transformer",
        "_INTERNAL_CALL_TOKEN",
        lambda: os.urandom(16).hex(),
    ),
    ("logging", "_startTime", time.time_ns if sys.version_info >= (3, 13) else time.time),
    ("uuid", "_node", lambda: None),
]

_real_seed = random.Random.seed
#: The generators with a seed from the system. One with a chosen seed has to keep its sequence.
_unseeded: weakref.WeakKeyDictionary[random.Random, None] = weakref.WeakKeyDictionary()
_after_fork: list[Callable[[], object]] = []


def watch() -> None:
    """Starts to note what ``renew`` has to renew. Call it before any library is imported."""
    replace(random.Random, seed=_seed)
    replace(random, seed=random._inst.seed)
    # An activation is like a forked process, and libraries know what they must renew in one.
    if not activation.is_native:
        replace(os, register_at_fork=_register_at_fork)


def renew() -> None:
    """Gives all generators a new seed, and renews the other state of the build."""
    readings.move()
    entropy = os.urandom(32)
    for number, generator in enumerate([random._inst, *_unseeded]):
        _real_seed(generator, entropy + number.to_bytes(4))
    for function in _after_fork:
        function()
    for module, name, create in _CONSTANTS:
        if module in sys.modules:
            setattr(sys.modules[module], name, create())
    # It registers this function only where `os.fork` exists.
    with contextlib.suppress(AttributeError, KeyError):
        sys.modules["uuid_utils"].reseed_rng()
    with contextlib.suppress(AttributeError, KeyError):
        sys.modules["langsmith.utils"].get_env_var.cache_clear()


def _seed(self: random.Random, a: Any = None, version: int = 2) -> None:
    if a is None:
        _unseeded[self] = None
        # The original takes 2,496 bytes from the system, which are ten records.
        a = os.urandom(32)
    else:
        _unseeded.pop(self, None)
    _real_seed(self, a, version)


def _register_at_fork(after_in_child: Callable[[], object] | None = None, **parent: object) -> None:
    # If there is a `before`, the function for the child releases the locks that it has taken.
    before = parent.get("before")
    _after_fork.extend(
        each for each in (before, after_in_child) if after_in_child and callable(each)
    )
