"""The names that differ between the releases of LangGraph."""

from importlib import import_module
from typing import Any

_memory = import_module("langgraph.checkpoint.memory")

InMemorySaver: Any = getattr(_memory, "InMemorySaver", None) or _memory.MemorySaver
#: None in the releases that cannot answer an interrupt.
Command: Any = getattr(import_module("langgraph.types"), "Command", None)

try:
    msgpack = import_module("ormsgpack")
except ModuleNotFoundError:
    msgpack = import_module("msgpack")


def unfinished(state: Any) -> list[Any]:
    """Returns the tasks of a graph's snapshot that have no result yet."""
    return [task for task in state.tasks if not getattr(task, "result", None)]


def id_of(interrupt: Any) -> Any:
    """Returns the id of an interrupt, or None."""
    return getattr(interrupt, "id", None) or getattr(interrupt, "interrupt_id", None)
