"""The wrapper around a function of the program. Frameworks see the function's own signature."""

import functools
import inspect
import sys
from collections.abc import Callable
from types import FrameType, SimpleNamespace
from typing import Any

from manes._program.own import calls, crossing, typed
from manes._program.own.audience import Audience

#: The attribute of a wrapper with the name under which it calls the host.
MARK = "_manes_own"
#: What outside code gets of a framework's context that it passes on as a whole.
_OF_CONTEXTS = ("config", "context", "deps", "state", "tool_call_id")
_CONTEXTS = ("RunContext", "RunContextWrapper", "ToolContext", "ToolRuntime")


def wrap(about: dict[str, Any], function: Callable[..., Any]) -> Callable[..., Any]:
    """Returns the wrapper. ``about`` is from ``manes_program.own.plan``."""
    name = about["name"]
    hints = functools.cache(lambda: typed.hints(function))

    def prepare(given: Any, named: Any) -> tuple[calls.Call, Callable[[], Any]]:
        signature = inspect.signature(function)
        values = typed.by_name(signature, given, named)
        injected = {key: values.pop(key) for key in about["injected"]}
        copies = _copies(about, injected) if about["is_outside"] else {}
        call = calls.Call(name, values, hints(), about["is_outside"], lambda: copies)

        def body() -> Any:
            bound = typed.bind(signature, call.values | injected)
            return function(*bound.args, **bound.kwargs)

        return call, body

    def plain(*given: Any, **named: Any) -> Any:
        with Audience(name, _is_model(about, sys._getframe(1))) as caller:
            if about["is_judged"]:
                call, body = prepare(given, named)
                with call.judged() as is_here:
                    if is_here:
                        call.result = body()
                caller.result = call.result
            else:
                caller.result = function(*given, **named)
        return caller.result

    async def awaiting(*given: Any, **named: Any) -> Any:
        with Audience(name, _is_model(about, sys._getframe(1))) as caller:
            if about["is_judged"]:
                call, body = prepare(given, named)
                with call.judged() as is_here:
                    if is_here:
                        call.result = await body()
                caller.result = call.result
            else:
                caller.result = await function(*given, **named)
        return caller.result

    async def streaming(*given: Any, **named: Any) -> Any:
        result = plain(*given, **named)
        if isinstance(result, str):
            yield result
        else:
            async for piece in result:
                yield piece

    wrapper: Any = awaiting if inspect.iscoroutinefunction(function) else plain
    wrapper = streaming if inspect.isasyncgenfunction(function) else wrapper
    setattr(wrapper, MARK, name if about["is_judged"] else None)
    return functools.wraps(function)(wrapper)


def _is_model(about: dict[str, Any], caller: FrameType) -> bool:
    """A tool is called for a model, unless a line of the program calls it by its name."""
    # A task of its own, as from `gather`, no longer shows the line that has created it.
    if not about["is_tool"] or (
        about["callers"] and caller.f_globals["__name__"] == "asyncio.events"
    ):
        return False
    frame: FrameType | None = caller
    while frame and f"{frame.f_code.co_filename}:{frame.f_lineno}" not in about["callers"]:
        frame = frame.f_back
    return frame is None


def _copies(about: dict[str, Any], injected: dict[str, Any]) -> dict[str, Any]:
    """Returns the data of those injected arguments that the body uses."""
    found = {}
    for name, attributes in about["uses"].items():
        value = injected[name]
        if name == "self":
            own = {**vars(value), **(getattr(value, "__pydantic_private__", None) or {})}
            value = {key: own[key] for key in attributes if key in own}
        elif type(value).__name__ in _CONTEXTS:
            present = (key for key in attributes or _OF_CONTEXTS if hasattr(value, key))
            value = SimpleNamespace(**{key: _without_run(getattr(value, key)) for key in present})
        try:
            found[name] = crossing.encode(_without_run(value))
        except crossing.CannotCross as error:
            better = "the variable with this object" if name == "self" else "an inner function"
            raise calls.cannot_cross(
                f"`{name}` of own/{about['name']} cannot leave the sandbox: {error}; "
                f"name {better} in `outside` instead"
            ) from None
    return found


def _without_run(value: Any) -> Any:
    """Removes the machinery of a graph's run from a ``RunnableConfig``."""
    if not isinstance(value, dict) or "configurable" not in value:
        return value
    own = {key: each for key, each in value["configurable"].items() if not key.startswith("__")}
    return value | {"callbacks": None, "configurable": own}
