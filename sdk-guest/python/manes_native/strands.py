"""A strand is a task, a thread, or one job of a pool. Each has its own random values and its own clock.

Both follow from the strand that has started it and from its answers, and so not from the order of parallel work.
A context variable would not do, because frameworks run their work in contexts that they have copied earlier.
"""

import asyncio
import functools
import threading
import weakref
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from hashlib import blake2s
from random import Random
from typing import Any

from manes_native.wrapping import wrap_method


class Strand:
    """``time`` counts microseconds since 1970."""

    def __init__(self, name: str, time: int) -> None:
        self.name, self.time = name, time
        self.generators: dict[str, Random] = {}
        #: For each place that has read the clock since it last advanced: how often, and the real time of the first.
        self.readings: dict[object, tuple[int, float]] = {}
        #: The time and the counter of its last UUID of version 7.
        self.last_id = 0
        self._counts: dict[str, int] = {}

    def next_name(self, purpose: str) -> str:
        """Returns a new name. Each purpose counts alone, so a library's chores do not shift the program's values."""
        count = self._counts[purpose] = self._counts.get(purpose, 0) + 1
        return blake2s(f"{self.name}/{purpose}/{count}".encode()).hexdigest()

    def branch(self, work: object) -> "Strand":
        """Returns the strand for a function or a coroutine."""
        return Strand(self.next_name(getattr(work, "__qualname__", "")), self.time)

    def join(self, other: "Strand") -> None:
        """Takes the time of a branch that has ended."""
        if other.time > self.time:
            self.resume(other.time)

    def resume(self, time: int, name: str | None = None) -> None:
        """Continues after a wait. This undoes the joins during that wait, which are a matter of chance."""
        self.time, self.readings = time, {}
        if name is not None:
            self.name, self._counts, self.generators = name, {}, {}


_of_thread = threading.local()
_of_task: "weakref.WeakKeyDictionary[asyncio.Task[Any], Strand]" = weakref.WeakKeyDictionary()
#: The strand that has got the event. It is None before that, and in a process that the program has forked.
first: Strand | None = None


def current() -> Strand:
    """Returns the strand of the caller."""
    strand: Strand | None = getattr(_of_thread, "strand", None)
    if strand is None:
        strand = _of_thread.strand = first.branch(current) if first else Strand("", 0)
    if (loop := asyncio._get_running_loop()) and (task := asyncio.current_task(loop)):
        return _of_task.get(task) or _adopt(task, strand)
    return strand


def begin(time: int) -> None:
    """Makes the caller the first strand, and follows the work that is started from now on."""
    global first
    first = _of_thread.strand = Strand("", time)
    wrap_method(asyncio.BaseEventLoop, "create_task", _create_task)
    wrap_method(threading.Thread, "start", _start)
    wrap_method(ThreadPoolExecutor, "submit", _submit)


def adapt_anyio(module: Any) -> None:
    """anyio has a pool of its own."""
    owner = getattr(module, "AsyncIOBackend", module)
    real = owner.run_sync_in_worker_thread
    owner.run_sync_in_worker_thread = staticmethod(lambda work, *given, **named: real(_job(work), *given, **named))


def _adopt(task: "asyncio.Task[Any]", parent: Strand) -> Strand:
    strand = _of_task[task] = parent.branch(task.get_coro())
    task.add_done_callback(lambda _: parent.join(strand))
    return strand


def _create_task(real: Any, /, *given: Any, **named: Any) -> Any:
    task = real(*given, **named)
    # An eager task has already begun.
    if task not in _of_task:
        _adopt(task, current())
    return task


def _job(work: Callable[..., Any], purpose: object = None) -> Callable[..., Any]:
    parent = current()
    return functools.partial(_run, parent, parent.branch(purpose or work), work)


def _run(parent: Strand, strand: Strand, work: Callable[..., Any], /, *given: Any, **named: Any) -> Any:
    _of_thread.strand = strand
    try:
        return work(*given, **named)
    finally:
        parent.join(strand)


def _start(real: Any, thread: Any) -> None:
    thread.run = _job(thread.run, getattr(thread, "_target", None))
    real(thread)


def _submit(real: Any, pool: object, work: Callable[..., Any], /, *given: Any, **named: Any) -> Any:
    return real(pool, _job(work), *given, **named)
