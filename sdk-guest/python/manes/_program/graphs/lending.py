"""The checkpointer and the store that LangGraph's server would lend a graph.

Those that the program creates in its own memory become lasting ones, so that they work for every
kind of entry, and for all their methods.
"""

import functools
import itertools
import sys
from collections.abc import Callable
from typing import Any

from langgraph.store.memory import InMemoryStore  # type: ignore[import-not-found]

from manes import memory
from manes._program import activation, later, turn
from manes._program.graphs import store_index
from manes._program.graphs.store import LentStore
from manes.frameworks._checkpoints import ThreadSaver
from manes.frameworks._document import Document
from manes.frameworks._releases import InMemorySaver

_numbers = itertools.count()


class _LentSaver(ThreadSaver):
    _place: str

    def _document(self, thread: Any, is_first: bool) -> Document:
        # A script makes up an id for its conversation each time that it starts.
        name = "script" if is_first and activation.is_script else str(thread)
        saver = self._name.removeprefix(self._place)
        document = Document("checkpoints", saver, name, below=self._place)
        activation.has_kept = True
        if activation.has_history:
            document.write("")
        elif is_first and not document.read():
            if any(memory.scan(f"{self._place}checkpoints/{saver}/")):
                activation.warn_once(
                    "the graph forgets the earlier turns, because the program gives it a new "
                    "`thread_id`; write the graph's name in `function`, or keep the id"
                )
        return document


class _UndecidedSaver(InMemorySaver):  # type: ignore[misc]
    """A saver of a top level that runs ahead. Only the event decides whether it is lent."""

    def __getattribute__(self, name: str) -> Any:
        if name == "__reduce_ex__" or (name in vars(ThreadSaver) and not name.startswith("__")):
            later.give_up("uses a checkpointer, whose content depends on the thread")
        return super().__getattribute__(name)


def install() -> None:
    """Watches the creation of checkpointers and stores in memory."""
    _after_own_init(InMemorySaver, _keep_own_checkpoints)
    _after_own_init(InMemoryStore, _keep_items)


def lend(graph: Any) -> Any:
    """Returns the graph with a checkpointer and a store, as far as the manifest grants them."""
    lent = {}
    if graph.checkpointer in (None, True) and _keep_checkpoints(saver := InMemorySaver(), "graph"):
        lent["checkpointer"] = saver
    if graph.store is None and turn.store_place():
        index = store_index.of_manifest()
        lent["store"] = LentStore(index=index) if index else LentStore()
    return graph.copy(lent) if lent else graph


def is_lent(checkpointer: object) -> bool:
    """Returns whether a checkpointer keeps the thread without the program's knowledge."""
    return isinstance(checkpointer, _LentSaver)


def warn_of_inherited(graph: Any, given: Any, config: dict[str, Any]) -> None:
    """A graph without a checkpointer, messages and reducers usually expects an empty state."""
    saver, fields = graph.checkpointer, graph.stream_channels_list
    if not is_lent(saver) or saver._name != f"{saver._place}graph" or not isinstance(given, dict):
        return
    if "messages" in fields or any(type(graph.channels[name]).__name__ != "LastValue" for name in fields):
        return
    last = (saver.get(config) or {}).get("channel_values", ())
    if inherited := [name for name in fields if name in last and name not in given]:
        activation.warn_once(
            f"the graph starts with the last turn's {', '.join(inherited)}; if it expects an empty state, "
            'remove "thread/*" from `memory`, and otherwise compile it with a checkpointer'
        )


def _after_own_init(kind: Any, change: Callable[[Any], object]) -> None:
    real = kind.__init__

    @functools.wraps(real)
    def init(instance: Any, *arguments: Any, **options: Any) -> None:
        real(instance, *arguments, **options)
        if type(instance) is kind and sys._getframe(1).f_code.co_filename in activation.own_files:
            change(instance)

    kind.__init__ = init


def _keep_own_checkpoints(saver: Any) -> None:
    saver.__class__ = _UndecidedSaver
    later.call(setattr, saver, "__class__", InMemorySaver)
    later.call(_keep_checkpoints, saver)


def _keep_checkpoints(saver: Any, name: str = "") -> bool:
    """The program's own checkpointers are told apart by the order of their creation."""
    if place := turn.thread_place():
        saver.__class__, saver._place = _LentSaver, place
        saver._name = f"{place}{name or next(_numbers)}"
    return bool(place)


def _keep_items(store: Any) -> None:
    store.__class__ = LentStore
