"""Work for a pool of threads is done at once, by the caller."""

import asyncio
import contextvars
from collections.abc import Callable, Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import contextmanager
from typing import Any

from manes._component import loop
from manes._program.hooks import after_import, replace


def install() -> None:
    """Replaces the thread pools of the standard library and of anyio."""
    replace(loop.Loop, shutdown_default_executor=_no_shutdown)
    replace(ThreadPoolExecutor, submit=_submit)
    after_import("anyio._backends._asyncio", _adapt_anyio)


@contextmanager
def _outside_the_loop() -> Iterator[None]:
    """A worker thread has no running loop, so its work may start one of its own."""
    running = asyncio._get_running_loop()
    task = asyncio.current_task() if running else None
    if task:
        asyncio._leave_task(task.get_loop(), task)
    asyncio._set_running_loop(None)
    asyncio.set_event_loop(None)
    try:
        yield
    finally:
        asyncio.set_event_loop(running)
        asyncio._set_running_loop(running)
        if task:
            asyncio._enter_task(task.get_loop(), task)


def work(context: contextvars.Context, function: Callable[[], Any]) -> Any:
    """Calls a function as another thread would."""
    if asyncio._get_running_loop() is None:
        return context.run(function)
    with _outside_the_loop():
        return context.run(function)


def _submit(
    pool: Any, function: Callable[..., Any], /, *arguments: Any, **named: Any
) -> Future[Any]:
    if pool._shutdown:
        raise RuntimeError("cannot schedule new futures after shutdown")
    future: Future[Any] = Future()
    try:
        _initialize(pool)
        future.set_result(work(contextvars.Context(), lambda: function(*arguments, **named)))
    except BaseException as error:
        future.set_exception(error)
    return future


def _initialize(pool: Any) -> None:
    """Runs the ``initializer`` of a pool once."""
    if create := vars(pool).pop("_create_worker_context", None):
        create().initialize()


async def _no_shutdown(self: object, timeout: float | None = None) -> None:
    """The original starts a thread that waits for the workers."""


def _adapt_anyio(module: Any) -> None:
    async def run(function: Callable[..., Any], arguments: Any, *_: Any, **options: Any) -> Any:
        await module.AsyncIOBackend.checkpoint()
        return work(contextvars.copy_context(), lambda: function(*arguments))

    module.AsyncIOBackend.run_sync_in_worker_thread = staticmethod(run)
