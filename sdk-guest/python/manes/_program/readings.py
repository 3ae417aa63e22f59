"""The readings of the build's clock that libraries keep in their variables.

Generators of ordered ids never go below their last reading, so a host whose clock is behind the build's would draw
the same times in each activation. Each activation therefore moves the readings, as if the build had only just ended.
"""

import functools
import sys
import time
from collections.abc import Callable
from datetime import datetime, timedelta
from typing import Any

from manes._program import later

_SECOND = 10**9
#: Each way to count time: the nanoseconds in its unit, and its value in 1970. The last one is that of UUIDs.
_SCALES = ((_SECOND, 0), (10**6, 0), (10**3, 0), (1, 0), (100, 0x01B21DD213814000))

#: The variables of a module, a name among them, and how much a second adds to its value.
_found: list[tuple[dict[str, Any], str, int | timedelta]] = []
_end = 0


def find(since: int) -> None:
    """Notes the variables whose value is a time between ``since``, in nanoseconds, and now."""
    global _end
    _end = time.time_ns()
    modules = {id(each): each for name, each in sys.modules.items() if name != __name__}
    for variables in [getattr(module, "__dict__", {}) for module in modules.values()]:
        if type(variables) is dict:
            steps = ((name, _step(value, since)) for name, value in variables.items())
            _found.extend((variables, name, step) for name, step in steps if step)


def move(now: Callable[[], int]) -> None:
    """Moves the readings to just before the present, which ``now`` returns in nanoseconds."""

    def moved(reading: Any, step: int | timedelta) -> object:
        return reading + step * ((now() - _end) // _SECOND - 1)

    for variables, name, step in _found:
        later.assign(variables, name, functools.partial(moved, variables[name], step))


def _step(value: Any, since: int) -> int | timedelta | None:
    if type(value) is datetime and 1970 < value.year < 9999:
        return timedelta(seconds=1) if _step(value.timestamp(), since) else None
    if type(value) in (int, float):
        for unit, origin in _SCALES:
            if since - _SECOND <= (value - origin) * unit <= _end + _SECOND:
                return _SECOND // unit
    return None
