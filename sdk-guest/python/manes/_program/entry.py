"""Calls the function of a program for an event."""

import asyncio
import importlib
import inspect
import io
import runpy
import sys
import uuid
from collections.abc import AsyncIterator, Callable, Iterator
from contextlib import redirect_stdout
from typing import Any

from manes._event import Draft, Event
from manes._failure import Reject
from manes._program import activation, graphs, values
from manes._program.hooks import replace

#: Functions to call when the program has returned.
at_end: list[Callable[[], None]] = []


def run(module: str, function: str, event: Event) -> Draft:
    """Imports the program, calls its function, and returns the event for the result."""
    activation.event = event
    # Before Python 3.14, `asyncio.get_event_loop()` created this loop.
    asyncio.set_event_loop(asyncio.new_event_loop())
    _steady_cache_key(event)
    result = None
    try:
        result = (
            _script(module, event) if function == "__main__" else _call(module, function, event)
        )
    except SystemExit as end:
        if end.code:
            raise
    while at_end:
        at_end.pop()()
    return values.draft(f"{event.topic}.done", result)


def _steady_cache_key(event: Event) -> None:
    """Derives the ``prompt_cache_key`` of the Agents SDK from the event.

    With its own random key, a second attempt would send other requests, and pay for them again.
    """
    if grouping := sys.modules.get("agents.run_internal.run_grouping"):
        replace(
            grouping, uuid4=lambda: uuid.uuid5(uuid.NAMESPACE_OID, ascii((event.topic, event.data)))
        )


def _call(module: str, name: str, event: Event) -> Any:
    function: Any = importlib.import_module(module)
    for part in name.split("."):
        function = getattr(function, part)
    if graphs.is_graph(function):
        return graphs.invoke(function, event)
    if not callable(function):
        raise Reject(
            f"`{name}` has the type {type(function).__name__}; "
            "`function` must name a function or a compiled LangGraph graph"
        )
    result = function(*values.arguments(function, event))
    if inspect.isawaitable(result) or isinstance(result, AsyncIterator):
        result = asyncio.run(_awaited(result))
    return _joined(list(result)) if isinstance(result, Iterator) else result


async def _awaited(result: Any) -> Any:
    if inspect.isawaitable(result):
        result = await result
    if isinstance(result, AsyncIterator):
        return _joined([piece async for piece in result])
    return result


def _joined(pieces: list[Any]) -> Any:
    chunk = getattr(sys.modules.get("langchain_core.messages.base"), "BaseMessageChunk", ())
    texts = [piece.text if issubclass(type(piece), chunk) else piece for piece in pieces]
    # The last delta of a stream often has None as its text.
    is_text = all(isinstance(text, str | None) for text in texts)
    return "".join(filter(None, texts)) if is_text else pieces


def _script(module: str, event: Event) -> str:
    value = values.data(event)
    given = "" if value is None else value if isinstance(value, str) else event.data
    sys.argv[:] = [module, given] if given and isinstance(given, str) else [module]
    content = given.encode() if isinstance(given, str) else given
    sys.stdin = io.TextIOWrapper(io.BytesIO(content), "utf-8")
    printed = io.BytesIO()
    output = io.TextIOWrapper(printed, "utf-8", write_through=True)
    try:
        with redirect_stdout(output):
            runpy.run_module(module, run_name="__main__", alter_sys=True)
    except SystemExit as end:
        if end.code:
            raise
    return printed.getvalue().decode(errors="replace").removesuffix("\n")
