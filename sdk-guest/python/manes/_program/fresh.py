"""Keeps the state of the build out of activations, which all start from one snapshot."""

import contextlib
import functools
import os
import sys
import time
import uuid
from collections.abc import Callable

from manes._program import activation, generators, later, readings
from manes._program.hooks import replace

#: Random values that libraries create when they are imported: module, name and a new value.
_CONSTANTS: list[tuple[str, str, Callable[[], object]]] = [
    ("openai.lib.bedrock", "_LEGACY_SIGNATURE_KEY", lambda: os.urandom(32)),
    (
        "langchain.agents.middleware.internal_call_transformer",
        "_INTERNAL_CALL_TOKEN",
        lambda: os.urandom(16).hex(),
    ),
]

_after_fork: list[Callable[[], object]] = []


def watch() -> None:
    """Starts to note what ``renew`` has to renew. Call it before any library is imported."""
    generators.watch()
    # An activation is like a forked process, and libraries know what they must renew in one.
    if not activation.is_native:
        replace(os, register_at_fork=_register_at_fork)


def renew() -> None:
    """Gives all generators a new seed, and renews the other state of the build."""
    # A further reading would shift the times that a recorded case gives to the program.
    now = functools.cache(time.time_ns)
    later.call(now)
    readings.move(now)
    generators.renew()
    for function in _after_fork:
        function()
    for module, name, create in _CONSTANTS:
        if module in sys.modules:
            later.assign(vars(sys.modules[module]), name, create)
    if logging := sys.modules.get("logging"):
        later.assign(vars(logging), "_startTime", now if sys.version_info >= (3, 13) else lambda: now() / 1e9)
    replace(uuid, _node=None)
    # It registers this function only where `os.fork` exists.
    with contextlib.suppress(AttributeError, KeyError):
        later.call(sys.modules["uuid_utils"].reseed_rng)
    with contextlib.suppress(AttributeError, KeyError):
        sys.modules["langsmith.utils"].get_env_var.cache_clear()


def _register_at_fork(after_in_child: Callable[[], object] | None = None, **parent: object) -> None:
    # If there is a `before`, the function for the child releases the locks that it has taken.
    before = parent.get("before")
    _after_fork.extend(
        each for each in (before, after_in_child) if after_in_child and callable(each)
    )
