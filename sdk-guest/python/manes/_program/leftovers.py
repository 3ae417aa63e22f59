"""Lets the tasks that a program has started finish after its answer, as they would on a server."""

import asyncio
import contextlib
import sys
from collections.abc import AsyncIterator, Coroutine
from types import FrameType
from typing import Any

from manes import _started
from manes._program import activation, losses

#: The answer is held back meanwhile. These are the most seconds in all, and while all tasks only sleep.
#: They count for the deadline, whose default is 30 seconds.
_LIMIT_S, _SLEEP_S = 10.0, 2.0
#: The shortest and the longest time between two looks at the tasks. Each look adds records.
_STEPS_S = 0.01, 1.0
_IDLE = (asyncio.Queue.get.__code__, asyncio.Event.wait.__code__, asyncio.Condition.wait.__code__)

#: The program's unfinished tasks, each with the line that has started it.
_tasks: "dict[asyncio.Task[Any], str]" = {}


def run(work: Coroutine[Any, Any, Any]) -> Any:
    """Like ``asyncio.run``, but notes the program's tasks for ``awaited``."""

    async def main() -> Any:
        asyncio.get_running_loop().set_task_factory(_create)
        return await work

    return asyncio.run(main())


def _create(loop: asyncio.AbstractEventLoop, work: Any, /, **options: Any) -> "asyncio.Task[Any]":
    task: asyncio.Task[Any] = asyncio.Task(work, loop=loop, **options)
    frames = losses.library_frames(sys._getframe(1))
    if all(each.f_back and losses.package_of(each) in ("asyncio", "manes_native") for each in frames):
        _tasks[task] = activation.place()
        task.add_done_callback(_tasks.pop)
    return task


@contextlib.asynccontextmanager
async def awaited() -> AsyncIterator[None]:
    """Surrounds the work for an event. Afterwards it waits for the tasks, and warns of those that remain."""
    if _tasks:
        await asyncio.sleep(0)
    # A task from the start of the program, such as an hourly cleanup, counts once it has woken.
    untouched = {task: _frames(task) for task in _tasks}
    yield
    for task, place in (await _wait(untouched)).items():
        # asyncio reports an error that nobody has asked for only when it frees the task.
        if getattr(task, "_log_traceback", False):
            activation.warn_once(f"a task{place} has failed after the answer: {task.exception()!r}")


async def _wait(untouched: "dict[asyncio.Task[Any], list[FrameType]]") -> "dict[asyncio.Task[Any], str]":
    """Returns the tasks that have run after the answer."""
    seen = {}
    waited = slept = 0.0
    while _tasks:
        seen.update(_tasks)
        await asyncio.sleep(0)
        stacks = {task: _frames(task) for task in _tasks if not task.done()}
        left = {task: stack for task, stack in stacks.items() if stack != untouched.get(task) and not _is_idle(stack)}
        pauses = list(map(_pause, left.values()))
        is_busy = None in pauses
        is_soon = slept < _SLEEP_S and any((each or 0) <= _SLEEP_S for each in pauses)
        if waited >= _LIMIT_S or not (is_busy or is_soon):
            for task in left:
                activation.warn_once(
                    f"a task{_tasks[task]} is cut off, because the event has ended; "
                    "await it before the answer, or use a schedule (docs/schedules.md)"
                )
            break
        step = min(max(waited / 2, _STEPS_S[0]), _STEPS_S[1])
        _, pending = await asyncio.wait(left, timeout=step)
        step = step if pending else _STEPS_S[0]
        waited, slept = waited + step, slept + (0 if is_busy else step)
    return seen


def _frames(task: "asyncio.Task[Any]") -> list[FrameType]:
    """Returns the chain of awaits, from the program's innermost function on."""
    frames: list[FrameType] = []
    work: Any = task.get_coro()
    while frame := getattr(work, "cr_frame", None):
        if frame.f_code.co_filename in activation.own_files:
            frames.clear()
        frames.append(frame)
        work = work.cr_await
    return frames


def _is_plain(frames: list[FrameType]) -> bool:
    """Returns whether the program waits by itself, and not for a library."""
    return bool(frames) and all(
        each.f_code.co_filename in activation.own_files or losses.package_of(each) in ("asyncio", "manes_native")
        for each in frames
    )


def _is_idle(frames: list[FrameType]) -> bool:
    """Returns whether a task waits for its next job."""
    if not _is_plain(frames) or frames[-1].f_code not in _IDLE:
        return False
    awaited = frames[-1].f_locals["self"]
    return awaited.empty() if isinstance(awaited, asyncio.Queue) else not getattr(awaited, "_value", False)


def _pause(frames: list[FrameType]) -> float | None:
    """Returns the length of a task's sleep, or None while it works."""
    if _is_plain(frames) and frames[-1].f_code.co_name == "sleep":
        return frames[-1].f_locals.get("delay")
    # A task may wait for other tasks, which count by themselves.
    is_working = _started.waiting or not _is_plain(frames) or frames[-1].f_code.co_name == "to_thread"
    return None if is_working else 0
