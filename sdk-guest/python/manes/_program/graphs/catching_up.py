"""Puts the unfinished turns into the ``messages`` of the first graph that runs with a lasting checkpointer."""

import operator
import uuid
from typing import Any

from langchain_core.messages import convert_to_messages  # type: ignore[import-not-found]
from langgraph.channels import LastValue  # type: ignore[import-not-found]

from manes._program import activation, unfinished, values
from manes.frameworks._releases import Command, InMemorySaver


def is_due(graph: Any) -> bool:
    """Returns whether there are turns that this graph could keep."""
    if unfinished.are_taken or not unfinished.messages() or "messages" not in graph.channels:
        return False
    is_lasting = graph.checkpointer and type(graph.checkpointer) is not InMemorySaver
    return bool(is_lasting) and not isinstance(graph.channels["messages"], LastValue)


def input_of(graph: Any, given: Any, config: Any) -> Any:
    """Returns the input for a run of the graph."""
    if given is None or isinstance(given, Command or ()):
        _amend_checkpoint(graph, config)
    elif isinstance(given, dict) and (said := given.get("messages")):
        if amended := _amended(graph, said if isinstance(said, list) else [said], is_input=True):
            return {**given, "messages": amended}
    return given


def _amend_checkpoint(graph: Any, config: Any) -> None:
    """A graph that waits gets no new message. An update would come between a tool's call and its result."""
    saver = graph.checkpointer
    saved = saver.get_tuple(config) if isinstance(saver, InMemorySaver) else None
    state = saved.checkpoint["channel_values"] if saved else {}
    if saved and (amended := _amended(graph, state.get("messages"), is_input=False)):
        state["messages"] = amended
        first = {"configurable": {**saved.config["configurable"], "checkpoint_id": None}}
        version = {"messages": saved.checkpoint["channel_versions"]["messages"]}
        saver.put(saved.parent_config or first, saved.checkpoint, saved.metadata, version)
        activation.warn_once(
            "the graph continues from where it was before a failed turn, so it may repeat the writes "
            "of that turn; to let its model decide, send a message instead"
        )


def _amended(graph: Any, said: Any, is_input: bool) -> list[Any] | None:
    """Inserts the turns before the user's last message, and in its form. Returns None for unknown forms."""
    try:
        known = convert_to_messages(said) if isinstance(said, list) else []
        at = max(index for index, message in enumerate(known) if message.type == "human")
    except (NotImplementedError, TypeError, ValueError):
        return None
    turns: list[Any] = unfinished.messages()
    is_plain_list = getattr(graph.channels["messages"], "operator", None) is operator.add
    if is_input and at and values.text_of(known[at - 1]).endswith(turns[-1]["content"]):
        # The entry has passed its conversation on.
        turns = []
    elif isinstance(said[at], str) and is_plain_list:
        return None
    elif isinstance(said[at], list | tuple):
        turns = [(each["role"], each["content"]) for each in turns]
    elif not isinstance(said[at], dict):
        turns = convert_to_messages([{**each, "id": str(uuid.uuid4())} for each in turns])
    # The next history of a client replaces the checkpoint.
    unfinished.are_taken, unfinished.are_kept = True, not activation.has_history
    return [*said[:at], *turns, *said[at:]]
