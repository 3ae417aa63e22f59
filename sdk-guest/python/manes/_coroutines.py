"""Runs handlers and tools, which can be async functions."""

import inspect
import sys
from collections.abc import AsyncIterator, Callable, Coroutine, Iterator
from typing import Any

from manes._failure import Reject, Retry


def complete(function: Callable[[], Any]) -> Any:
    """Calls a function, and returns its result. An async generator results in a list."""
    result = None
    try:
        result = function()
        if inspect.isasyncgen(result):
            result = _collect(result)
        return _run(result) if inspect.iscoroutine(result) else result
    except ExceptionGroup as group:
        # A TaskGroup must not hide what has failed, and whether another attempt may succeed.
        errors = list(_leaves(group))
        if result is None and not all(isinstance(error, Reject | Retry) for error in errors):
            raise
        raise min(errors, key=lambda error: isinstance(error, Retry)) from None


async def _collect(items: AsyncIterator[Any]) -> list[Any]:
    return [item async for item in items]


def _leaves(error: Exception) -> Iterator[Exception]:
    if isinstance(error, ExceptionGroup):
        for inner in error.exceptions:
            yield from _leaves(inner)
    else:
        yield error


def _run(coroutine: Coroutine[Any, Any, Any]) -> Any:
    if sys.platform == "wasi" and "manes._component.loop" not in sys.modules:
        raise Reject("this component has no event loop; add `import asyncio` to its source file")
    # At the top, these imports would become a part of every component.
    import asyncio

    try:
        if asyncio._get_running_loop() is None:
            return asyncio.run(coroutine)
        # Only in a unit test: the test is async itself, or another async agent waits for this one.
        from concurrent.futures import ThreadPoolExecutor

        with ThreadPoolExecutor(1) as thread:
            return thread.submit(asyncio.run, coroutine).result()
    except asyncio.CancelledError:
        raise Reject("the async function was cancelled, or awaited a cancelled task") from None
