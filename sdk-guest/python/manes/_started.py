"""Calls that run while the component goes on.

A component imports these interfaces only if it needs them, and a unit test has none. A missing
interface is None. Its users then make the call that waits, which a test can replace with a mock.
"""

from typing import TYPE_CHECKING, Any

from manes import _stacks
from manes._call import HAS_HOST, call, interface

if TYPE_CHECKING:
    import asyncio


def _optional(name: str) -> Any:
    try:
        return interface(f"manes_calls_{name}_0_1_0") if HAS_HOST else None
    except ModuleNotFoundError:
        return None


calls = _optional("calls")
tool_calls = _optional("tool_calls")
model_calls = _optional("model_calls")
http_calls = _optional("http_calls")
relay_calls = _optional("relay_calls")

#: The awaited calls by their ids. The event loop completes a future when its call has ended.
waiting: "dict[int, asyncio.Future[None]]" = {}
#: Calls that ``next`` has reported while no task awaited them, such as a stream between two reads.
reported: set[int] = set()


def start(functions: Any, *arguments: Any) -> int:
    """Starts a call of an interface, and returns its id."""
    call_id: int = functions.start(*arguments)
    if call_id == _stacks.SHOW_STACK_ID:
        _stacks.print_stack()
    return call_id


def report(call_id: int) -> None:
    """Passes on an id that ``next`` has returned."""
    ended = waiting.pop(call_id, None)
    if ended is None or ended.done():
        reported.add(call_id)
    else:
        ended.set_result(None)


async def ready(call_id: int) -> None:
    """Waits until ``next`` has reported a call."""
    # At the top, this import would add asyncio to every component.
    import asyncio

    if call_id in reported:
        reported.remove(call_id)
        return
    waiting[call_id] = asyncio.get_running_loop().create_future()
    try:
        await waiting[call_id]
    finally:
        waiting.pop(call_id, None)


async def result(functions: Any, *arguments: Any) -> Any:
    """Makes a call with ``start`` and ``finish`` of an interface. Other tasks run in between."""
    import asyncio

    call_id = start(functions, *arguments)
    try:
        await ready(call_id)
    except asyncio.CancelledError:
        reported.discard(call_id)
        calls.cancel(call_id)
        raise
    return call(functions.finish, call_id)
