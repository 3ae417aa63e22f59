"""A thread runs when another one waits, in the order of their starts, on top of the waiting one.

A thread that waits for one below it cannot be suspended, so it is unwound:

- If it runs an event loop, each later wait runs that loop.
- If a new start would continue it exactly, as with most workers, it starts again when it can go on.
- Any other thread is given up. A wait that needs it fails.
"""

import asyncio
import contextvars
import math
import sys
import threading
import time
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any

from manes import _started
from manes._program import activation
from manes._program.threads import pools, stacks

#: Seconds for which a daemon may sleep while a thread below could go on. Then it counts as endless.
_PATIENCE_S = 2.0

real_sleep = time.sleep


class _Unwind(BaseException):
    """Takes a waiting thread off the stack."""


@dataclass
class _Wait:
    is_over: Callable[[], bool]
    #: A time of ``_now``.
    deadline: float = math.inf
    #: Called when nobody waits any more.
    end: Callable[[], None] = lambda: None

    def is_ready(self) -> bool:
        return self.is_over() or self.deadline <= _now


@dataclass(eq=False)
class _Job:
    thread: Any
    #: What has to happen before it runs.
    wait: _Wait = field(default_factory=lambda: _Wait(lambda: True))
    patience: float = _PATIENCE_S
    is_unwinding: bool = False
    #: True if it starts again with a wait whose time is already over.
    is_timed_out: bool = False


#: The seconds in which all threads have waited. Counting them needs no recorded reading of a clock.
_now = 0.0
_pending: list[_Job] = []
#: The threads on the stack. None stands for a round of a loop, which cannot be unwound.
_running: list[_Job | None] = []
_waits: list[_Wait] = []
#: The loops of unwound threads that are not in a round, each with the function that runs one.
_loops: dict[Any, Callable[[], None]] = {}
alive: set[threading.Thread] = set()


def has_threads() -> bool:
    """Returns whether a wait may have to run another thread."""
    return bool(_pending or _running or _loops)


def is_unwinding() -> bool:
    """Returns whether the running thread only seems to end."""
    return bool(_running and _running[-1] and _running[-1].is_unwinding)


def start(thread: Any) -> None:
    """Lets a thread run in a later wait."""
    job = _Job(thread)
    if isinstance(thread, threading.Timer):
        job.wait, thread.interval = _Wait(thread.finished.is_set, _now + thread.interval), 0
    alive.add(thread)
    _pending.append(job)


def finish() -> None:
    """Lets the threads do the work that the program has left them."""

    def is_needed(job: _Job) -> bool:
        sleeps = job.wait.deadline < math.inf and not isinstance(job.thread, threading.Timer)
        return job.wait.is_ready() or (sleeps and not job.thread.daemon)

    def is_done() -> bool:
        is_busy = any(loop._ready or _started.waiting for loop in _loops)
        return not is_busy and not any(map(is_needed, _pending))

    for job in _pending:
        job.patience = 0
    until(is_done, None)
    for job in _pending:
        code = getattr(getattr(job.thread, "function", None), "__code__", None)
        if code and code.co_filename in activation.own_files:
            activation.warn_once(
                f"the timer for {code.co_name} never fires, because the event has ended; "
                "use a schedule (docs/schedules.md) or join the timer"
            )


def until(
    is_over: Callable[[], bool],
    timeout: float | None,
    loop: Any = None,
    end: Callable[[], None] = lambda: None,
) -> bool:
    """Runs other threads until something has happened. Returns False after the timeout."""
    job = _running[-1] if _running else None
    if job and job.is_timed_out:
        job.is_timed_out, timeout = False, 0
    wait = _Wait(is_over, math.inf if timeout is None else _now + max(timeout, 0), end)
    _waits.append(wait)
    try:
        while not is_over():
            if _step():
                continue
            if wait.is_ready():
                return False
            if job and (any(other.is_ready() for other in _waits) or _is_stuck()):
                _give_way(job, wait, loop)
            _idle()
        return True
    finally:
        _waits.pop()
        if not (job in _pending and job and job.wait is wait):
            end()


def _step() -> bool:
    """Does some work of another thread. Returns False if there is none."""
    if job := next((job for job in _pending if job.wait.is_ready()), None):
        _pending.remove(job)
        _run(job)
    elif loop := next((loop for loop in _loops if loop._ready or _next_timer(loop) <= 0), None):
        pools.work(contextvars.Context(), _loops[loop])
    return bool(job or loop)


def _next_timer(loop: Any) -> float:
    return float(loop._scheduled[0].when() - loop.time()) if loop._scheduled else math.inf


def _pause() -> float:
    """Returns the seconds until the next timeout."""
    waits = [*_waits, *(job.wait for job in _pending)]
    ends = [wait.deadline - _now for wait in waits if not wait.is_ready()]
    return max(min([math.inf, *ends, *map(_next_timer, _loops)]), 0)


def _is_stuck() -> bool:
    return not _started.waiting and _pause() == math.inf


def _idle() -> None:
    """Waits for the next timeout, or for the end of a call."""
    global _now
    if _is_stuck():
        raise RuntimeError(
            "all threads and tasks wait, and nothing can wake them; the sandbox cannot switch back "
            "and forth between threads, so use asyncio for work that takes turns"
        )
    seconds = _pause()
    if not _started.waiting:
        real_sleep(seconds)
    elif (
        ended := _started.calls.next(None if seconds == math.inf else math.ceil(seconds * 1000))
    ) is not None:
        _started.report(ended)
        return
    # A little more, so that rounding leaves no rest.
    _now += seconds + 1e-9
    for loop in _loops:
        loop.skip(seconds)


def _run(job: _Job) -> None:
    active, ident, thread = vars(threading)["_active"], threading.get_ident(), job.thread
    outer, active[ident] = threading.current_thread(), thread
    job.is_unwinding = False
    job.is_timed_out &= not job.wait.is_over()
    job.wait.end()
    _running.append(job)
    # `Thread.run` deletes these, and a thread that starts again needs them.
    target = {name: getattr(thread, name, None) for name in ("_target", "_args", "_kwargs")}
    try:
        pools.work(contextvars.Context(), thread.run)
    except (_Unwind, SystemExit):
        pass
    except Exception:
        threading.excepthook(threading.ExceptHookArgs([*sys.exc_info(), thread]))
    finally:
        vars(thread).update(target)
        active[ident] = outer
        _running.pop()
    if not job.is_unwinding:
        alive.discard(thread)
    for loop in _loops:
        loop._thread_id = ident


def _give_way(job: _Job, wait: _Wait, loop: Any) -> None:
    """Unwinds the running thread, unless it could not be continued and will soon go on by itself."""
    stack = stacks.Stack(above=_run.__code__)
    if loop and stack.serves():
        _adopt(loop, job.thread, is_endless=True)
    elif not loop and (place := stack.place_in_loop()):
        job.wait, job.is_timed_out = wait, place == "first"
        _pending.append(job)
    else:
        job.patience -= wait.deadline - _now
        is_awaited = wait.deadline < math.inf and not job.thread.daemon
        if job.patience >= 0 or is_awaited or (loop and _started.waiting):
            return
        if loop:
            _adopt(loop, job.thread, is_endless=False)
        if stack.is_own():
            activation.warn_once(
                f"the sandbox cannot continue the thread {job.thread.name} after this wait"
                f"{activation.place()}; use asyncio instead"
            )
    job.is_unwinding = True
    raise _Unwind


def _adopt(loop: Any, thread: threading.Thread, is_endless: bool) -> None:
    """Takes over a loop. Its thread ends when the loop is stopped, or else with its last task."""
    stops: list[bool] = []
    loop.stop = lambda: stops.append(True)

    def run_once() -> None:
        del _loops[loop]
        _running.append(None)
        asyncio._set_running_loop(loop)
        try:
            # A loop that is about to stop does not wait.
            loop._stopping = True
            loop._run_once()
        finally:
            loop._stopping = False
            asyncio._set_running_loop(None)
            _running.pop()
        if stops or not (is_endless or asyncio.all_tasks(loop)):
            del loop.stop
            loop._thread_id = None
            alive.discard(thread)
        else:
            _loops[loop] = run_once

    _loops[loop] = run_once
