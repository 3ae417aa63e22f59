"""Finds the entry of a program, and lets it handle an event."""

import asyncio
import contextlib
import functools
import importlib
import inspect
import runpy
import sys
import uuid
from collections.abc import AsyncIterator, Iterator
from pathlib import Path
from typing import Any

from manes._event import Draft, Event
from manes._failure import Denied, Reject
from manes._program import (
    activation,
    agents,
    asgi,
    expression,
    graphs,
    kept,
    later,
    leftovers,
    scripts,
    settings,
    turn,
    unfinished,
    values,
)
from manes._program.hooks import replace
from manes._program.threads import scheduler

_is_prepared = False


def prepare(module: str) -> Any:
    """Imports the program ahead of its events. A factory or an expression is left to each of them."""
    global _is_prepared
    _is_prepared = True
    _set_loop()
    return _import(module)


def run(module: str, function: str, event: Event) -> Draft | None:
    """Imports the program, calls its function, and returns the event for the result. A trial has none."""
    activation.event = event
    if _is_prepared:
        later.catch_up()
    else:
        _set_loop()
    if settings.get("only_load"):
        _load(module, function, event)
        if own := sys.modules.get("manes._program.own.setup"):
            own.try_process()
        return None
    _steady_cache_key(event)
    thread = kept.Thread()
    result = None
    try:
        if function == "__main__":
            main = functools.partial(runpy.run_module, module, run_name=function, alter_sys=True)
            result = scripts.run(module, main, event, thread)
        elif settings.get("args") is not None:
            result = scripts.run(module, lambda: _command(_find(module, function)), event, thread)
        else:
            result = _call(module, function, event, thread)
            scheduler.finish()
    except SystemExit as end:
        if end.code:
            raise
    except Denied as error:
        if "text_for_model" in vars(error):
            activation.warn_once(
                "the program's code has called this tool, so no model learns of the refusal; "
                "to let the turn go on, catch the exception where the code calls the tool"
            )
        raise
    while activation.at_end:
        activation.at_end.pop()()
    unfinished.warn_if_lost()
    return result if isinstance(result, Draft) else values.draft(f"{event.topic}.done", result)


def _set_loop() -> None:
    """Before Python 3.14, ``asyncio.get_event_loop()`` created this loop."""
    asyncio.set_event_loop(asyncio.new_event_loop())


def _load(module: str, function: str, event: Event) -> None:
    """Fails if the program could not start. It calls neither the entry nor its factory."""
    if function == "__main__":
        # `importlib` would run the packages around the script.
        stem = module.replace(".", "/")
        for file in (
            Path(root, stem + end) for root in sys.path for end in (".py", "/__main__.py")
        ):
            if str(file) in activation.own_files:
                compile(file.read_bytes(), file, "exec")
        return
    if is_command := settings.get("args") is not None:
        sys.argv[:] = [module, *turn.fill(settings.get("args"), event)]
    try:
        if not expression.is_path(function):
            _import(module)
            return
        entry = _find(module, function)
    except SystemExit as end:
        if end.code:
            raise
    except EOFError:
        # A command may ask its first question during its import.
        if not is_command:
            raise
    else:
        if not callable(entry) and (is_command or function.endswith("()") or not _is_object(entry)):
            raise _unknown(entry, function)


def _steady_cache_key(event: Event) -> None:
    """Derives the ``prompt_cache_key`` of the Agents SDK from the event.

    With its own random key, a second attempt would send other requests, and pay for them again.
    """
    if grouping := sys.modules.get("agents.run_internal.run_grouping"):
        replace(
            grouping, uuid4=lambda: uuid.uuid5(uuid.NAMESPACE_OID, ascii((event.topic, event.data)))
        )


def _import(module: str) -> Any:
    activation.is_starting = not activation.is_script
    return importlib.import_module(module)


def _find(module: str, name: str) -> Any:
    return expression.evaluate(name, _import(module))


def _command(main: Any) -> None:
    """Calls a function as its console script would."""
    result = main()
    if inspect.iscoroutine(result):
        result = asyncio.run(result)
    if isinstance(result, int):
        sys.exit(result)
    if result is not None:
        print(result)


def _call(module: str, name: str, event: Event, thread: kept.Thread) -> Any:
    entry = _find(module, name)
    if is_made := expression.is_factory(name):
        entry = _make(entry, event)
    # What `contextlib` makes of a generator is callable, because it is also a decorator.
    is_context = isinstance(entry, contextlib.ContextDecorator | contextlib.AsyncContextDecorator)
    is_context |= is_made and (hasattr(entry, "__enter__") or hasattr(entry, "__aenter__"))
    if _is_object(entry) or is_context or not callable(entry):
        return leftovers.run(_use_product(entry, name, event, thread))
    if is_made:
        expression.hold(entry, sys.modules[module])
    activation.is_starting = False
    data, field = turn.data(event), turn.messages_field(event)
    chat = turn.Turn(event) if field else None
    arguments, options = values.arguments(
        entry, event, data | chat.fields() if chat else data
    )
    with thread.variables(with_libraries=True):
        result = entry(*arguments, **options)
        if inspect.isawaitable(result) or isinstance(result, AsyncIterator):
            result = leftovers.run(_awaited(result))
        elif isinstance(result, Iterator):
            result = _joined(list(result))
    if graphs.is_graph(result) or agents.is_agent(result):
        raise Reject(f'`{name}` is a factory; write `function = "{name}()"`')
    if result is None and not arguments and not options:
        activation.warn_once(
            f"`{name}` takes no data and returns nothing; if it is a command that prints its result, "
            "add `args = []`"
        )
    if chat:
        chat.keep_answer(result if isinstance(result, str) else values.write(result))
    return result


def _is_object(entry: Any) -> bool:
    return bool(settings.get("route")) or graphs.is_graph(entry) or agents.is_agent(entry)


def _make(factory: Any, event: Event) -> Any:
    """Calls a factory. As in LangGraph's server, its parameter gets the config."""
    parameters = (
        inspect.signature(factory).parameters.values() if inspect.isroutine(factory) else ()
    )
    wants_config = any(each.name == "config" or each.default is each.empty for each in parameters)
    return factory(graphs.config_of(event)) if wants_config else factory()


async def _use_product(product: Any, name: str, event: Event, thread: kept.Thread) -> Any:
    async with contextlib.AsyncExitStack() as stack:
        if inspect.iscoroutine(product):
            product = await product
        if not _is_object(product) and hasattr(product, "__aenter__"):
            product = await stack.enter_async_context(product)
        elif not _is_object(product) and hasattr(product, "__enter__"):
            product = stack.enter_context(product)
        activation.is_starting = False
        return await _use(product, name, event, thread)


async def _use(entry: Any, name: str, event: Event, thread: kept.Thread) -> Any:
    if settings.get("route"):
        return await asgi.request(entry, event, thread)
    if not _is_object(entry):
        raise _unknown(entry, name)
    with thread.variables(with_libraries=False):
        async with leftovers.awaited():
            return await (graphs.invoke if graphs.is_graph(entry) else agents.run)(entry, event)


def _unknown(entry: object, name: str) -> Reject:
    package = type(entry).__module__.partition(".")[0]
    version = getattr(sys.modules.get(package), "__version__", None)
    origin = f" of {package} {version}" if version else ""
    return Reject(
        f"`{name}` has the type {type(entry).__name__}{origin}; `function` must name a function, a graph, "
        "an agent of a known framework (docs/programs.md), or a web app with `route`"
    )


async def _awaited(result: Any) -> Any:
    async with leftovers.awaited():
        if inspect.isawaitable(result):
            result = await result
        if isinstance(result, AsyncIterator):
            return _joined([piece async for piece in result])
    return _joined(list(result)) if isinstance(result, Iterator) else result


def _joined(pieces: list[Any]) -> Any:
    chunk = getattr(sys.modules.get("langchain_core.messages.base"), "BaseMessageChunk", ())
    texts = [values.text_of(each) if issubclass(type(each), chunk) else each for each in pieces]
    # The last delta of a stream often has None as its text.
    is_text = all(isinstance(text, str | None) for text in texts)
    return "".join(filter(None, texts)) if is_text else pieces
