"""A compiled graph of LangGraph as the function of a program."""

import asyncio
import dis
import functools
import sys
from types import SimpleNamespace
from typing import Any

from manes._event import Event
from manes._program import values


def is_graph(value: object) -> bool:
    """Returns whether a value is a compiled graph."""
    pregel = sys.modules.get("langgraph.pregel")
    return pregel is not None and isinstance(value, pregel.Pregel)


def invoke(graph: Any, event: Event) -> Any:
    """Runs a graph. If it keeps messages, a text is a user's message and gets a text as answer."""
    data = values.data(event)
    is_chat = isinstance(data, str) and "messages" in graph.channels
    given = {"messages": _messages(values.conversation(event, data))} if is_chat else data
    config = {"configurable": {"thread_id": event.thread or event.flow}}
    # Only `ainvoke` runs both plain and async nodes, but this checkpointer refuses it.
    if type(graph.checkpointer).__name__ == "SqliteSaver" or _is_plain_entrypoint(graph):
        state = graph.invoke(given, config)
    else:
        state = asyncio.run(graph.ainvoke(given, config))
    if not is_chat or not state or not state.get("messages") or "__interrupt__" in state:
        return state
    [last] = _messages(state["messages"][-1:])
    return str(last.text)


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
