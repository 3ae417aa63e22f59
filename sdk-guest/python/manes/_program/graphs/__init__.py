"""A graph of LangGraph as the entry of a program. Most other modules need LangGraph for their import."""

import asyncio
import dataclasses
import dis
import functools
import sys
from types import SimpleNamespace
from typing import Any

from manes._event import Event
from manes._program import activation, settings, turn, values
from manes._program.graphs import request


def adapt() -> None:
    """Lets all graphs ask people and keep their state. Call it after LangGraph has been imported."""
    from manes._program.graphs import interrupts, lending

    # The snapshot has to contain this module.
    __import__("manes._program.graphs.served")
    interrupts.adapt(sys.modules["langgraph.pregel"].Pregel)
    lending.install()


def is_graph(value: object) -> bool:
    """Returns whether a value is a graph, which may still have to be compiled."""
    pregel, state = sys.modules.get("langgraph.pregel"), sys.modules.get("langgraph.graph.state")
    return isinstance(value, (getattr(pregel, "Pregel", ()), getattr(state, "StateGraph", ())))


def config_of(event: Event, graph: object = None) -> dict[str, Any]:
    """Returns the config that a graph and its factory get."""
    user = {"user_id": event.user, "langgraph_auth_user_id": event.user} if event.user else {}
    thread = {"thread_id": event.thread or event.flow}
    chosen = {**(settings.get("config") or {}), **request.configurable()}
    own = (getattr(graph, "config", None) or {}).get("configurable", {})
    # A graph that can do without such an id may have stored items under a fallback of its own.
    ids = {name: event.topic for name in turn.required_ids if name not in own}
    return {"configurable": {**ids, **chosen, **user, **thread}}


async def invoke(graph: Any, event: Event) -> Any:
    """Runs a graph. If it keeps messages, a text is a user's message and gets a text as answer."""
    from manes._program.graphs import interrupts, lending, served

    graph = lending.lend(graph if hasattr(graph, "checkpointer") else graph.compile())
    given, config = turn.data(event), config_of(event, graph)
    has_text = isinstance(values.data(event), str)
    is_chat = has_text and "messages" in graph.channels
    if is_chat and isinstance(given, str):
        is_known = lending.is_lent(graph.checkpointer) and graph.checkpointer.get_tuple(config)
        history = [] if is_known else values.history_of(event)
        given = {"messages": _messages(values.conversation(history, given))}
    lending.warn_of_inherited(graph, given, config)
    graph = interrupts.pausable(graph)
    options = {"config": config, **_context(graph, config)}
    if request.ATTRIBUTE in event.extensions:
        run = functools.partial(_run, graph, **options)
        return await served.serve(graph, run, given, config, event)
    try:
        state = await _run(graph, given, **options)
    except KeyError as error:
        _advise_input(error, graph, given)
        raise
    while await interrupts.may_continue(graph, config):
        state = await _run(graph, None, **options)
    if not is_chat or not state or not state.get("messages") or "__interrupt__" in state:
        return state
    [last] = _messages(state["messages"][-1:])
    if last.type == "human":
        activation.warn_once("the graph has added no message, so the answer is the user's own text")
    return values.text_of(last)


def _advise_input(error: KeyError, graph: Any, given: Any) -> None:
    match error.args, given:
        case [str(field)], dict() if field in graph.channels and field not in given:
            chat = ', messages = [{ role = "user", content = "{text}" }]' if "messages" in given else ""
            activation.warn_once(
                f"the graph was started without its field {field}; "
                f'pass it in the manifest, as in `input = {{ {field} = "VALUE"{chat} }}`'
            )


async def _run(graph: Any, given: Any, **options: Any) -> Any:
    # Only `ainvoke` runs both plain and async nodes, but this checkpointer refuses it.
    if type(graph.checkpointer).__name__ == "SqliteSaver" or _is_plain_entrypoint(graph):
        return await asyncio.to_thread(graph.invoke, given, **options)
    return await graph.ainvoke(given, **options)


def _context(graph: Any, config: dict[str, Any]) -> dict[str, Any]:
    """Returns the option with the settings that the graph's schema for a context declares."""
    if not (schema := getattr(graph, "context_schema", None)):
        return {}
    if dataclasses.is_dataclass(schema):
        names = {field.name for field in dataclasses.fields(schema) if field.init}
    else:
        names = set(getattr(schema, "model_fields", None) or getattr(schema, "__annotations__", ()))
    try:
        known = {name: value for name, value in config["configurable"].items() if name in names}
        return {"context": schema(**known)}
    except (TypeError, ValueError) as error:
        activation.warn_once(
            f"the graph gets no context: {error}; set its fields in `config` of the manifest, "
            "and `user_id` with `--user`"
        )
        return {}


def cache_disassembly(utils: Any) -> None:
    """Adapts the module that searches the bytecode of each node for subgraphs.

    Each activation compiles its graph. The snapshot then has the result for nodes of libraries.
    """
    cached = functools.cache(lambda code, **options: tuple(dis.get_instructions(code, **options)))
    utils.dis = SimpleNamespace(**vars(dis) | {"get_instructions": cached})


def _messages(items: list[Any]) -> Any:
    return sys.modules["langchain_core.messages"].convert_to_messages(items)


def _is_plain_entrypoint(graph: Any) -> bool:
    """Such a function waits for its tasks, which `ainvoke` would run on the loop that it blocks."""
    return not hasattr(graph, "builder") and all(
        getattr(node.bound, "func", None) for node in graph.nodes.values()
    )
