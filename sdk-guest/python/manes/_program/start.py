"""Runs the top level of a program ahead of its events, which all start from the resulting memory.

The host refuses every call whose answer could differ between events. This module postpones those whose answer the top
level does not look at, and gives up on differences that the host cannot see. The host then discards the instance.
"""

import contextlib
import functools
import gc
import os
import sys
import time
import traceback
from collections.abc import Callable, Iterator
from types import FrameType
from typing import Any

from manes import _host
from manes._program import activation, databases, entry, generators, later, settings, warming

#: The free memory for a usual turn. Pages of the image are cheaper than those that an event adds.
_ROOM = 4 << 20
_MONOTONIC = time.get_clock_info("monotonic")
_write_line = _host.write


def prepare(module: str, function: str, set_up: Callable[[], None], traces: bool) -> str | None:
    """Calls ``set_up`` and imports the program. Returns None, or why it has given up, which may be empty."""
    activation.event = later.blank("depends on the user or the thread of the event")
    if function == "__main__" or settings.get("only_load"):
        return ""
    if settings.get("args") is not None:
        return "`args` makes it a command, which can read the event from its first line on"
    if settings.get("keep"):
        return "`keep` starts it with the ids and files of a thread"
    try:
        with _ahead():
            set_up()
            if traces:
                generators.expose()
                sys.settrace(_trace)
            warming.run(entry.prepare(module), function)
            later.find_blanks()
            generators.check()
    except BaseException as error:
        return later.reason or _failure(error)
    # `databases` asks the collector for the connections.
    if not databases.paths:
        gc.freeze()
    bytes(_ROOM)
    return later.reason or None


def _failure(error: BaseException) -> str:
    """Leaves out the message, which may contain the value of a variable."""
    lines = [(frame.f_code.co_filename, line) for frame, line in traceback.walk_tb(error.__traceback__)]
    own = [f"{activation.shown(file)}:{line}" for file, line in lines if file in activation.own_files]
    return f"{own[-1] if own else 'it'} raises {type(error).__name__}"


def _trace(frame: FrameType, kind: str, _: object) -> Any:
    if frame.f_code.co_filename not in activation.own_files:
        return None
    # After a return, the line of the caller goes on.
    running = frame.f_back if kind == "return" else frame
    while running and running.f_code.co_filename not in activation.own_files:
        running = running.f_back
    place = f"{activation.shown(running.f_code.co_filename)}:{running.f_lineno}" if running else "it"
    _write_line(_host.Line("info", place))
    return _trace


@contextlib.contextmanager
def _ahead() -> Iterator[None]:
    with contextlib.ExitStack() as stack:
        stack.enter_context(_diverted(_host, "write", later.call))
        stack.enter_context(_diverted(time, "get_clock_info", _clock_info))
        for stream in (sys.stdout, sys.stderr):
            stack.enter_context(_diverted(getattr(stream.buffer, "raw", stream.buffer), "write", _hold_output))
        if hasattr(messages := sys.modules.get("langchain_core.messages.base"), "ensure_id"):
            stack.enter_context(_diverted(messages, "ensure_id", _message_id))
        later.is_ahead = True
        stack.callback(setattr, later, "is_ahead", False)
        yield


@contextlib.contextmanager
def _diverted(owner: object, name: str, stand_in: Callable[..., object]) -> Iterator[None]:
    """``stand_in`` gets the real function first. The program may keep or replace the function meanwhile."""
    real = getattr(owner, name)

    def diverted(*arguments: object) -> object:
        return stand_in(real, *arguments) if later.is_ahead else real(*arguments)

    setattr(owner, name, diverted)
    yield
    if getattr(owner, name) is diverted:
        setattr(owner, name, real)


def _clock_info(real: Callable[[str], object], name: str) -> object:
    """Each event loop asks for the resolution. Python then also reads the clock, and drops the reading."""
    if name != "monotonic":
        return real(name)
    later.call(real, name)
    return _MONOTONIC


def _hold_output(real: Any, data: bytes) -> int:
    # The program may close the stream afterwards.
    descriptor = real.__self__.fileno()

    def write(rest: bytes) -> None:
        while rest:
            rest = rest[os.write(descriptor, rest) :]

    later.call(write, held := bytes(memoryview(data)))
    return len(held)


def _message_id(real: Callable[[str | None], str], given: str | None) -> Any:
    """LangChain gives each message a random id by default, also a system prompt."""
    if given or sys._getframe(2).f_code.co_qualname != "BaseMessage.<lambda>":
        return real(given)
    return later.value(functools.partial(real, None), "uses the random id of a message")
