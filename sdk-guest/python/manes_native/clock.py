"""The recorded time. It advances with the answers of a strand, and with the sleeps and readings of the program.

Everyone gets dates from it. Libraries keep the real ``time.time``, because machine code compares their deadlines with
the real clock, and because the ids of checkpoints must increase across strands.
"""

import asyncio
import ctypes
import datetime
import functools
import gc
import sys
import time
from types import FrameType
from typing import Any

from manes._program import activation, seeds
from manes._program.hooks import replace

from manes_native import strands
from manes_native.wrapping import Builtin, wrap

#: Microseconds that a reading of the program takes, so that no duration is zero.
_TICK = 1000
#: A line that has read a standing clock this often, and for this many seconds, waits for it. It then sees it move.
_READINGS, _SECONDS = 5, 2.0
#: These call a clock for the program, as in ``default_factory=time.time``.
_FOR_THE_PROGRAM = ("<string>", "/pydantic/main.py", "/uuid.py")

real_sleep, _sleep_async, _monotonic = time.sleep, asyncio.sleep, time.monotonic
#: The whole seconds between the wall clock and the steady one.
_offset = 0


def install() -> None:
    """Call it before any library is imported. The clocks are the real ones until the event arrives."""
    for name in ("time", "monotonic", "perf_counter"):
        wrap(time, name, functools.partial(_count, name != "time", False))
        wrap(time, f"{name}_ns", functools.partial(_count, name != "time", True))
    for name in ("ctime", "gmtime", "localtime"):
        wrap(time, name, lambda real, at=None: real(_seconds() if at is None else at))
    wrap(time, "asctime", lambda real, at=None: real(at or time.localtime(_seconds())))
    wrap(time, "strftime", lambda real, form, at=None: real(form, at or time.localtime(_seconds())))
    replace(time, sleep=Builtin(real_sleep, _sleep))
    replace(asyncio, sleep=sleep)
    _set_method(datetime.date, "today", lambda kind: kind.fromtimestamp(_seconds()))
    _set_method(datetime.datetime, "now", lambda kind, tz=None: kind.fromtimestamp(_seconds(), tz))
    _set_method(
        datetime.datetime, "utcnow", lambda kind: kind.fromtimestamp(_seconds(), datetime.UTC).replace(tzinfo=None)
    )


def begin(milliseconds: int) -> None:
    """Starts the clock at the time of the event."""
    global _offset
    _offset = round(milliseconds / 1000 - _monotonic())
    time.tzset()
    strands.begin(milliseconds * 1000)


def _set_method(kind: type, name: str, function: Any) -> None:
    """A subclass would break ``isinstance`` and pandas, so this changes the built-in type itself."""
    function.__name__ = name
    gc.get_referents(kind.__dict__)[0][name] = classmethod(function)
    ctypes.pythonapi.PyType_Modified(ctypes.py_object(kind))


@functools.cache
def _is_own(file: str) -> bool:
    return file in activation.own_files or file.endswith(_FOR_THE_PROGRAM)


def _read(caller: FrameType) -> int:
    strand, place, now = strands.current(), (caller.f_code.co_filename, caller.f_lineno), _monotonic()
    count, since = strand.readings.get(place, (0, now))
    strand.readings[place] = count + 1, since
    if _is_own(place[0]):
        strand.time += _TICK if count < _READINGS else 1
    is_waiting = count >= _READINGS and now - since > _SECONDS
    return strand.time + (int((now - since) * 1e6) if is_waiting else 0)


def _seconds() -> float:
    return _read(sys._getframe(2)) / 1e6 if strands.first else time.time()


def _count(is_steady: bool, is_in_ns: bool, real: Any) -> Any:
    if not (strands.first or is_steady):
        seeds.note()
    if not (strands.first and _is_own((caller := sys._getframe(1)).f_code.co_filename)):
        return real()
    now, offset = _read(caller), _offset if is_steady else 0
    # The subtraction is exact, so durations do not depend on the offset.
    return now * 1000 - offset * 10**9 if is_in_ns else now / 1e6 - offset


def _sleep(seconds: float) -> None:
    strand = strands.current()
    before = strand.time
    real_sleep(seconds)
    _note_sleep(strand, before, seconds)


async def sleep(delay: float, result: Any = None) -> Any:
    """``asyncio.sleep``."""
    strand = strands.current()
    before = strand.time
    await _sleep_async(delay)
    _note_sleep(strand, before, delay)
    return result


def _note_sleep(strand: strands.Strand, before: int, seconds: float) -> None:
    # How often a library sleeps while it polls is a matter of chance.
    if seconds > 0 and strands.first and _is_own(sys._getframe(2).f_code.co_filename):
        strand.resume(before + round(seconds * 1e6))
