"""LangGraph's ``interrupt`` as a question to a person.

``invoke`` and the other ways to run a graph are built on ``stream`` and ``astream``. If the agent
has a tool ``people/GROUP``, these two go on after an interrupt, with the answer of that group.
"""

import asyncio
import functools
import json
import sys
from collections.abc import AsyncIterator, Iterator
from contextlib import aclosing, closing
from typing import Any

from langgraph.errors import GraphInterrupt  # type: ignore[import-not-found]

from manes import tools
from manes._failure import Denied, Reject
from manes._program import activation, turn, values
from manes._program.graphs import catching_up, request
from manes.frameworks._releases import Command, InMemorySaver, id_of, unfinished

_NOBODY = (
    'nobody is asked; to ask people, grant `tools = ["people/GROUP"]` and add `[people.GROUP]`'
)


def adapt(pregel: Any) -> None:
    """Wraps the two methods in the class of all graphs."""
    own_stream, own_astream = pregel.stream, pregel.astream

    @functools.wraps(own_stream)
    def stream(graph: Any, input: Any, config: Any = None, **options: Any) -> Any:
        _warn_if_forgetful(graph)
        run = asking if _asks(graph, config) else own_stream
        return run(graph, _caught_up(graph, input, config), config, **options)

    @functools.wraps(own_astream)
    def astream(graph: Any, input: Any, config: Any = None, **options: Any) -> Any:
        _warn_if_forgetful(graph)
        run = asking_async if _asks(graph, config) else own_astream
        return run(graph, _caught_up(graph, input, config), config, **options)

    def asking(graph: Any, input: Any, config: Any, **options: Any) -> Iterator[Any]:
        graph, config = _resumable(graph, config)
        while True:
            with closing(own_stream(graph, input, config, **options)) as chunks:
                yield from (chunk for chunk in chunks if not _announces(chunk))
            config = _latest(config)
            if (input := _answers(graph.get_state(config))) is None:
                return

    async def asking_async(
        graph: Any, input: Any, config: Any, **options: Any
    ) -> AsyncIterator[Any]:
        graph, config = _resumable(graph, config)
        while True:
            async with aclosing(own_astream(graph, input, config, **options)) as chunks:
                async for chunk in chunks:
                    if not _announces(chunk):
                        yield chunk
            config = _latest(config)
            if (input := _answers(await graph.aget_state(config))) is None:
                return

    pregel.stream, pregel.astream = stream, astream
    _warn_of_unasked_interrupts()


def pausable(graph: Any) -> Any:
    """Lends a checkpointer to a graph that needs one to continue after its static interrupts."""
    if _is_static(graph) and not graph.checkpointer:
        return graph.copy({"checkpointer": InMemorySaver(serde=_Lenient())})
    return graph


async def may_continue(graph: Any, config: Any) -> bool:
    """Asks people if ``interrupt_before`` or ``interrupt_after`` has stopped the graph."""
    if not _is_static(graph):
        return False
    state = await asyncio.to_thread(graph.get_state, config)
    if not state.next or any(task.interrupts for task in state.tasks):
        return False
    nodes = ", ".join(state.next)
    if not _people():
        _warn_unasked(f"the graph has stopped before {nodes}")
        return False
    shown = state.values
    if isinstance(shown, dict) and shown.get("messages"):
        shown = {**shown, "messages": shown["messages"][-1:]}
    if _ask({"continue_with": state.next, "state": shown}) is not True:
        raise Reject(f"the graph has stopped before {nodes}, and people have not let it continue")
    return True


def has_people() -> bool:
    """Returns whether interrupts are questions to people of the host."""
    return bool(_people())


def _warn_unasked(stop: str) -> None:
    """A client that gets the state can answer by itself."""
    if not request.options().get("state"):
        activation.warn_once(f"{stop}, and {_NOBODY}")


def _is_static(graph: Any) -> bool:
    """With its own ``ThreadSaver``, a program continues such a graph itself, in a later event."""
    has_interrupts = graph.interrupt_before_nodes or graph.interrupt_after_nodes
    return bool(has_interrupts) and type(graph.checkpointer).__name__ != "ThreadSaver"


def _caught_up(graph: Any, input: Any, config: Any) -> Any:
    if not catching_up.is_due(graph) or "__pregel_task_id" in (given := _settings(graph, config)):
        return input
    return catching_up.input_of(graph, input, {"configurable": given})


def _warn_if_forgetful(graph: Any) -> None:
    """Other programs have got a lent checkpointer, or the warning about its grant."""
    has_thread = activation.event and activation.event.thread
    if type(graph.checkpointer) is InMemorySaver and has_thread and "thread" in turn.own_state:
        activation.warn_once(
            "InMemorySaver forgets the conversation after this event; "
            "to keep it, use ThreadSaver of manes.frameworks.langgraph"
        )


def _warn_of_unasked_interrupts() -> None:
    """Watches the exception that ``interrupt`` raises, because not every stream mode reports it."""
    own_init = GraphInterrupt.__init__

    def init(error: Any, interrupts: Any = ()) -> None:
        own_init(error, interrupts)
        if interrupts and not _people():
            _warn_unasked("`interrupt` stops the graph")

    GraphInterrupt.__init__ = init


@functools.cache
def _people() -> str:
    return next((tool.name for tool in tools.available() if tool.name.startswith("people/")), "")


def _asks(graph: Any, config: Any) -> bool:
    """A graph that runs inside another one leaves its interrupts to that one."""
    return bool(_people()) and "__pregel_task_id" not in _settings(graph, config)


def _settings(graph: Any, config: Any) -> Any:
    """Returns ``configurable`` with what is bound to the graph or inherited from its caller."""
    return sys.modules[type(graph).get_state.__module__].ensure_config(graph.config, config)[
        "configurable"
    ]


def _resumable(graph: Any, config: Any) -> tuple[Any, Any]:
    """Lends a checkpointer to a graph without one, as LangGraph's own server does."""
    config = {**(config or {}), "configurable": _settings(graph, config)}
    if "checkpoint_id" in (graph.config or {}).get("configurable", {}):
        graph = graph.copy({"config": _latest(graph.config)})
    if graph.checkpointer:
        return graph, config
    config["configurable"] = {"thread_id": "manes", **config["configurable"]}
    return graph.copy({"checkpointer": InMemorySaver(serde=_Lenient())}), config


class _Lenient:
    """Keeps an object as it is if it cannot be serialized, which such a graph never needed."""

    def dumps_typed(self, value: Any) -> Any:
        try:
            return InMemorySaver.serde.dumps_typed(value)
        except TypeError:
            return "object", value

    def loads_typed(self, stored: Any) -> Any:
        return stored[1] if stored[0] == "object" else InMemorySaver.serde.loads_typed(stored)


def _latest(config: Any) -> Any:
    """Returns the settings for the newest checkpoint, also if the run began at an older one."""
    kept = {key: value for key, value in config["configurable"].items() if key != "checkpoint_id"}
    return {**config, "configurable": kept}


def _announces(chunk: Any) -> bool:
    """Returns whether a chunk of any stream mode reports a call of ``interrupt``."""
    if isinstance(chunk, tuple) and chunk:
        chunk = chunk[-1]
    if not isinstance(chunk, dict):
        return False
    if chunk.keys() >= {"type", "ns", "data"}:
        return bool(chunk.get("interrupts")) or _announces(chunk["data"])
    return bool(chunk.get("__interrupt__"))


def _answers(state: Any) -> Any:
    """Asks the open questions. Returns the command that resumes, or None if there are none."""
    waiting = [each for task in unfinished(state) for each in task.interrupts]
    if waiting and not id_of(waiting[0]):
        # Without ids, LangGraph takes `no` for a missing answer, and gives one answer to all who wait.
        raise Reject("people can answer an interrupt only with LangGraph 0.4 or newer; upgrade it")
    answers = {id_of(each): _ask(each.value) for each in waiting}
    return Command(resume=answers) if answers else None


def _ask(question: object) -> Any:
    arguments = {"question": json.loads(values.write(question)), "answer": True}
    try:
        answer = tools.call(_people(), arguments).data["answer"]
    except Denied:
        answer = False
    return _decision(question, answer) if isinstance(answer, bool) else answer


def _decision(question: object, is_approved: bool) -> object:
    """Returns yes or no in the form that LangChain's ``HumanInTheLoopMiddleware`` needs, if it asks."""
    kind = "approve" if is_approved else "reject"
    match question:
        case {"action_requests": [*actions]}:
            return {"decisions": [{"type": kind} for _ in actions]}
        case {"type": "tool_approval", "tool_call_id": _}:
            return {"type": kind}
    return is_approved
