"""Notices a library that takes a random value or the time at its import.

It may make ids from that, so events must not share the import.
"""

import contextlib
import os
import random
import sys
import time
from collections.abc import Callable, Collection, Iterator
from typing import Any

from manes._program import activation, generators
from manes._program.hooks import after_import

#: Stands for the rehearsal among the packages that events cannot share.
REHEARSAL = "(rehearsal)"

#: These make no ids for data from such a value, or each event renews it. A name includes the modules below it.
_REVIEWED = tuple(
    f"{name}."
    for name in """
    logging manes._program.generators tempfile
    banks dateutil.parser numpy.random openai.lib.bedrock opentelemetry.context rich.style
    langchain.agents.middleware.internal_call_transformer langsmith._internal._constants
    litellm.budget_manager litellm.integrations.custom_guardrail litellm.integrations.lunary
    litellm.litellm_core_utils.get_model_cost_map litellm.litellm_core_utils.model_retirement
    litellm.llms.vertex_ai.gemini.web_search_calls litellm.models.spend_logs litellm.types.router
    """.split()
)
#: These only pass a request for a value on.
_BETWEEN = {__name__, "manes._program.later", "manes_native.clock", "manes_native.randomness"}
_BETWEEN |= {"random", "secrets", "uuid"}

#: The modules that have taken a value since the watch began.
_found: list[str] = []
#: The modules from before the watch. None while there is no watch.
_earlier: Collection[str] | None = None
_restoring = contextlib.ExitStack()


@contextlib.contextmanager
def watching() -> Iterator[list[str]]:
    """Yields the list that gets the names of such modules."""
    global _earlier
    _earlier = set(sys.modules)
    with _restoring:
        _watch(random.Random, "random", "getrandbits")
        _watch(os, "getrandom")
        # The native binding has its own stand-ins, which call `note`.
        if not activation.is_native:
            _watch(os, "urandom")
            _watch(time, "time", "time_ns")
            _watch(random, "_urandom", "random", "getrandbits")
            after_import("uuid_utils", lambda module: _watch(module, *generators.OF_UUID_UTILS))
        yield _found
        _earlier = None


def note() -> None:
    """Call it for a value that differs between processes."""
    if _earlier is None:
        return
    frame, taker = sys._getframe(1), ""
    while frame.f_back:
        name = frame.f_globals.get("__name__", "")
        taker = taker or ("" if name in _BETWEEN else name)
        if frame.f_code.co_name == "<module>" and name in sys.modules:
            is_standard = name.partition(".")[0] in sys.stdlib_module_names
            is_reviewed = f"{taker}.".startswith(_REVIEWED) or f"{name}.".startswith(_REVIEWED)
            if not (is_standard or is_reviewed or name in _earlier or name in _found):
                _found.append(name)
            return
        frame = frame.f_back


def _watch(owner: object, *names: str) -> None:
    for name in names if _earlier is not None else ():
        if real := getattr(owner, name, None):
            stand_in = _method(real) if isinstance(owner, type) else _Function(real)
            _restoring.callback(_restore, owner, name, stand_in, vars(owner).get(name))
            setattr(owner, name, stand_in)


def _restore(owner: object, name: str, stand_in: object, real: object) -> None:
    if vars(owner).get(name) is stand_in:
        delattr(owner, name)
        if real:
            setattr(owner, name, real)


def _method(real: Callable[..., Any]) -> Callable[..., Any]:
    def draw(generator: random.Random, /, *given: Any) -> Any:
        if generators.is_unseeded(generator):
            note()
        return real(generator, *given)

    return draw


class _Function:
    """A library may keep it. Like the original, it does not become a method in a class."""

    def __init__(self, real: Callable[..., Any]) -> None:
        self.__wrapped__ = real

    def __getattr__(self, name: str) -> Any:
        return getattr(vars(self).get("__wrapped__"), name)

    def __call__(self, /, *given: Any, **named: Any) -> Any:
        note()
        return self.__wrapped__(*given, **named)
