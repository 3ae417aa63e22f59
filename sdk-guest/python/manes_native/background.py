"""Lets the threads and processes that a program has started finish after its answer, or names them."""

import asyncio
import atexit
import functools
import sys
import threading
import time
import traceback
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from manes import _started as calls
from manes._program import activation, kept, scripts

from manes_native import channel, missing
from manes_native.wrapping import wrap, wrap_method

#: Seconds to wait for work, and for work that may well be endless: daemons, timers and subprocesses.
_PATIENCE, _GLANCE = 60.0, 2.0
_PAUSE = 0.01
_time_of_answer = functools.cache(time.monotonic)

#: The work that a line of the program has started: its place, its thread, and whether it is still going on.
_started: list[tuple[str, threading.Thread | None, Callable[[], bool]]] = []


def watch() -> None:
    """Notes the work that the program starts from now on."""
    # The handlers of preloaded libraries only tidy up a process that is about to vanish.
    atexit._clear()
    wrap_method(threading.Thread, "start", _start)
    wrap_method(ThreadPoolExecutor, "submit", _submit)
    wrap_method(kept.Thread, "changes", _changes)
    wrap(scripts, "run", _run_script)


def finish() -> None:
    """Does what the end of a process would."""
    _wait()
    atexit._run_exitfuncs()


def _wait() -> None:
    """Returns when all work is done, waits for more, or has had its time."""
    begun = _time_of_answer()
    # A worker that has just got a job still looks idle.
    is_settled = not any(is_running() for _, _, is_running in _started)
    while True:
        work = dict(_work())
        is_over = max(work.values(), default=0) <= time.monotonic() - begun
        if is_over and is_settled:
            break
        is_settled = is_over
        time.sleep(_PAUSE)
    for name in work:
        activation.warn_once(
            f"{name} is cut off, because the event has ended; wait for it, or use a schedule (docs/schedules.md)"
        )


def _changes(real: Any, /, *given: Any) -> Any:
    """The kept variables include what the threads still add."""
    _wait()
    return real(*given)


def _run_script(real: Any, /, *given: Any) -> Any:
    """A script may end with ``sys.exit``."""
    printed = real(*given)
    finish()
    return printed


def _work() -> Iterator[tuple[str, float]]:
    """Yields a description of each piece of unfinished work, and the seconds that it gets."""
    frames, places = sys._current_frames(), {thread: place for place, thread, _ in _started}
    for thread in threading.enumerate():
        if thread is threading.current_thread() or not (top := frames.get(thread.ident or 0)):
            continue
        codes = [frame.f_code for frame, _ in traceback.walk_stack(top)]
        own = [code.co_name for code in codes if code.co_filename in activation.own_files]
        is_calling = channel.Request.wait.__code__ in codes
        if (own or thread in places or is_calling) and (is_calling or not _is_idle(top)):
            is_endless = (thread.daemon or (isinstance(thread, threading.Timer) and not own)) and not is_calling
            name = f"the thread with {own[-1]}" if own else "a thread"
            yield name + places.get(thread, ""), _GLANCE if is_endless else _PATIENCE
    yield from ((f"a job{place}", _PATIENCE) for place, thread, is_running in _started if not thread and is_running())
    loops = {each.get_loop() for each in list(calls.waiting.values())} - {asyncio._get_running_loop()}
    if any(loop.is_running() for loop in loops):
        yield "a request of another event loop", _PATIENCE
    for process, place in missing.processes:
        # A process that takes commands from the program, such as a shell, only waits for the next one.
        if process.poll() is None and not process.stdin:
            yield f"a subprocess{place}", _GLANCE
    if module := sys.modules.get("multiprocessing.process"):
        for child in module.active_children():
            if not child.daemon and type(child).__name__ == "Process":
                yield f"the process {child.name}", _PATIENCE


def _is_idle(frame: Any) -> bool:
    """Returns whether a thread waits for a job or for a client."""
    place = frame.f_globals.get("__name__"), frame.f_code.co_name
    if place == ("selectors", "select"):
        return frame.f_back.f_code.co_name == "serve_forever" or frame.f_back.f_locals.get("timeout", 0) is None
    return place == ("socket", "accept") or (place == ("threading", "wait") and frame.f_locals["timeout"] is None)


def _is_called_by_program() -> bool:
    return sys._getframe(3).f_code.co_filename in activation.own_files


def _start(real: Any, thread: threading.Thread) -> None:
    real(thread)
    if _is_called_by_program():
        _started.append((activation.place(), thread, thread.is_alive))


def _submit(real: Any, /, *given: Any, **named: Any) -> Any:
    future = real(*given, **named)
    if _is_called_by_program():
        _started.append((activation.place(), None, lambda: not future.done()))
    return future
