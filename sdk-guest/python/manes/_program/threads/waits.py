"""Leads the start of a thread, and every way to wait for one, to the scheduler."""

import asyncio
import contextlib
import queue
import threading
import time
from collections.abc import Callable
from typing import Any

from manes._component.loop import Loop
from manes._program.hooks import replace
from manes._program.threads import scheduler

_real_select = Loop.select


def install() -> None:
    """Replaces the functions of the standard library."""
    replace(threading.Thread, start=_start, join=_join, is_alive=_is_alive)
    # Events, queues, semaphores and futures all wait for a condition.
    replace(threading.Condition, wait=_wait_for_condition)
    replace(queue, SimpleQueue=vars(queue)["_PySimpleQueue"])
    replace(time, sleep=_Sleep())
    replace(Loop, select=_select, close=_unless_unwinding(Loop.close))
    replace(asyncio.Runner, close=_unless_unwinding(asyncio.Runner.close))


def _start(thread: Any) -> None:
    if thread._started.is_set():
        raise RuntimeError("threads can only be started once")
    thread._started.set()
    thread._ident = threading.get_ident()
    scheduler.start(thread)


def _is_alive(thread: threading.Thread) -> bool:
    return thread in scheduler.alive or thread is threading.main_thread()


def _join(thread: threading.Thread, timeout: float | None = None) -> None:
    scheduler.until(lambda: thread not in scheduler.alive, timeout)


def _wait_for_condition(condition: Any, timeout: float | None = None) -> bool:
    def leave() -> None:
        with contextlib.suppress(ValueError):
            condition._waiters.remove(waiter)

    if not condition._is_owned():
        raise RuntimeError("cannot wait on un-acquired lock")
    (waiter := threading.Lock()).acquire()
    condition._waiters.append(waiter)
    saved = condition._release_save()
    try:
        return scheduler.until(lambda: not waiter.locked(), timeout, end=leave)
    finally:
        condition._acquire_restore(saved)


class _Sleep:
    """``time.sleep``. Like the built-in, and unlike a function, it does not become a method."""

    def __call__(self, seconds: float) -> None:
        if scheduler.has_threads():
            scheduler.until(lambda: False, seconds)
        else:
            scheduler.real_sleep(seconds)


def _select(loop: Any, timeout: float | None) -> None:
    if timeout == 0 or not scheduler.has_threads():
        _real_select(loop, timeout)
    elif not scheduler.until(lambda: bool(loop._ready or loop._stopping), timeout, loop):
        loop.skip(timeout)


def _unless_unwinding(close: Callable[[Any], None]) -> Callable[[Any], None]:
    """The loop of an unwound thread goes on, so that thread must not close it."""
    return lambda owner: None if scheduler.is_unwinding() else close(owner)
