"""Rules for those tools of LangChain whose code or name the program's sources do not show."""

import contextlib
import functools
import inspect
import sys
from collections.abc import Callable
from types import FrameType
from typing import Any

from manes._program import activation
from manes._program.hooks import patch
from manes._program.own import calls, rules, typed
from manes._program.own.audience import Audience
from manes._program.own.functions import MARK

#: These call the host by themselves.
_OF_THE_HOST = ("langchain_mcp_adapters", "manes.frameworks", "manes._program.own.objects")


def adapt(module: Any) -> None:
    """Wraps the methods of each class of tools when it is first used."""
    base = module.BaseTool
    create, run, run_async = base.__init__, base.run, base.arun

    @functools.cache
    def prepare(kind: Any) -> None:
        kind._run = _wrap(kind, kind._run)
        if kind._arun is not base._arun:
            kind._arun = _wrap(kind, kind._arun)

    def preparing(method: Any) -> Any:
        @functools.wraps(method)
        def call(tool: Any, /, *given: Any, **named: Any) -> Any:
            prepare(tool.__class__)
            with _context(tool, None, sys._getframe(1)):
                return method(tool, *given, **named)

        return call

    @functools.wraps(create)
    def noting(tool: Any, /, **fields: Any) -> None:
        create(tool, **fields)
        rules.seen.add(rules.name_of(tool.name))

    patch(base, __init__=noting, run=preparing(run), arun=preparing(run_async))
    patch(base, invoke=_noting_caller(base.invoke))
    for kind in (base, module.StructuredTool, module.Tool):
        patch(kind, ainvoke=_noting_caller(kind.ainvoke))


def _wrap(kind: type, method: Any) -> Any:
    def plain(tool: Any, /, *given: Any, **named: Any) -> Any:
        if type(tool) is not kind:
            return method(tool, *given, **named)
        with _audience(tool) as caller:
            if _needs_judging(tool, getattr(tool, "func", None) or method):
                call, body = _prepare(tool, method, given, named)
                with call.judged() as is_here:
                    if is_here:
                        call.result = body()
                caller.result = call.result
            else:
                caller.result = method(tool, *given, **named)
        return caller.result

    async def awaiting(tool: Any, /, *given: Any, **named: Any) -> Any:
        if type(tool) is not kind:
            return await method(tool, *given, **named)
        with _audience(tool) as caller:
            code = getattr(tool, "coroutine", None) or getattr(tool, "func", None)
            if _needs_judging(tool, code or method):
                call, body = _prepare(tool, method, given, named)
                with call.judged() as is_here:
                    if is_here:
                        call.result = await body()
                caller.result = call.result
            else:
                caller.result = await method(tool, *given, **named)
        return caller.result

    return functools.wraps(method)(awaiting if inspect.iscoroutinefunction(method) else plain)


def _needs_judging(tool: Any, code: Any) -> bool:
    name, judged_as = rules.name_of(tool.name), getattr(code, MARK, None)
    if judged_as == name or str(getattr(code, "__module__", "")).startswith(_OF_THE_HOST):
        return False
    rules.seen.add(name)
    # A rule for all tools has already met this one under its other name.
    return rules.cover((each for each in rules.names if not judged_as or each != "*"), name)


def _noting_caller(method: Any) -> Any:
    """Wraps ``invoke`` or ``ainvoke``. The latter continues in a task that hides its caller."""

    def plain(tool: Any, /, input: Any, *given: Any, **named: Any) -> Any:
        with _context(tool, input, sys._getframe(1)):
            return method(tool, input, *given, **named)

    async def awaiting(tool: Any, /, input: Any, *given: Any, **named: Any) -> Any:
        with _context(tool, input, sys._getframe(1)):
            return await method(tool, input, *given, **named)

    return functools.wraps(method)(awaiting if inspect.iscoroutinefunction(method) else plain)


def _context(tool: Any, given: Any, caller: FrameType) -> Any:
    """Code that names a tool gets exceptions, unless it passes on the call of a model."""
    is_code = (
        caller.f_code.co_filename in activation.own_files
        and any(caller.f_globals.get(name) is tool for name in caller.f_code.co_names)
        and not (isinstance(given, dict) and given.get("type") == "tool_call")
    )
    return _audience(tool, is_model=False) if is_code else contextlib.nullcontext()


def _audience(tool: Any, is_model: bool = True) -> Audience:
    name = getattr(getattr(tool, "func", None), MARK, None) or rules.name_of(tool.name)
    return Audience(name, is_model, tool.response_format == "content_and_artifact")


def _prepare(
    tool: Any, method: Any, given: Any, named: Any
) -> tuple[calls.Call, Callable[[], Any]]:
    schema = tool.tool_call_schema
    is_json = isinstance(schema, dict)
    fields = schema.get("properties", {}) if is_json else tool.args
    hints = {} if is_json else typed.hints(schema)
    hidden = {"callbacks", "config", "run_manager", *getattr(tool, "_injected_args_keys", ())}
    if isinstance(tool.args_schema, type):
        hidden |= typed.hints(tool.args_schema).keys()
    injected = {key: named[key] for key in named if key in hidden and key not in fields}
    first = list(fields)[: len(given)]
    defaults = {key: each["default"] for key, each in fields.items() if "default" in each}
    values = dict(zip(first, given, strict=True))
    values |= {key: named[key] for key in named if key not in injected}
    call = calls.Call(rules.name_of(tool.name), defaults | values, hints)

    def body() -> Any:
        rest = {
            key: value
            for key, value in call.values.items()
            if key in values or key not in defaults or value is not defaults[key]
        }
        return method(tool, *[rest.pop(key) for key in first], **rest | injected)

    return call, body
