"""Calls that run while the component goes on.

A component imports these interfaces only if it needs them, and a unit test has none. A missing
interface is None. Its users then make the call that waits, which a test can replace with a mock.
"""

import sys
from typing import TYPE_CHECKING, Any

from manes._call import call, interface

if TYPE_CHECKING:
    import asyncio


def _optional(name: str) -> Any:
    try:
        return interface(f"manes_calls_{name}_0_1_0") if sys.platform == "wasi" else None
    except ModuleNotFoundError:
        return None


calls = _optional("calls")
tool_calls = _optional("tool_calls")
model_calls = _optional("model_calls")
http_calls = _optional("http_calls")

#: The awaited calls by their ids. The event loop completes a future when its call has ended.
waiting: "dict[int, asyncio.Future[None]]" = {}


async def result(functions: Any, *arguments: Any) -> Any:
    """Makes a call with ``start`` and ``finish`` of an interface. Other tasks run in between."""
    # At the top, this import would add asyncio to every component.
    import asyncio

    ended = asyncio.get_running_loop().create_future()
    call_id = functions.start(*arguments)
    waiting[call_id] = ended
    try:
        await ended
    except asyncio.CancelledError:
        waiting.pop(call_id, None)
        calls.cancel(call_id)
        raise
    return call(functions.finish, call_id)
