"""The agent object of a framework as the entry of a program.

Each module has ``run(agent, turn)`` for one framework, and keeps the conversation in the turn.
"""

import importlib
from typing import Any

from manes._event import Event
from manes._program.frameworks import FRAMEWORKS
from manes._program.turn import Turn

#: The module for each base class, by the package and the name of that class.
_MODULES = {base: each.runner for each in FRAMEWORKS for base in each.bases.split()}


def _module(value: object) -> str | None:
    if getattr(type(value), "is_crew_class", False):
        return "for_crewai"
    names = (f"{kind.__module__.partition('.')[0]}.{kind.__name__}" for kind in type(value).__mro__)
    return next(filter(None, map(_MODULES.get, names)), None)


def is_agent(value: object) -> bool:
    """Returns whether a value is an agent of a known framework."""
    # What LangChain lets one call, such as an `AgentExecutor`, counts as a plain function.
    return _module(value) is not None and not (
        _module(value) == "for_langchain" and callable(value)
    )


def runner_of(agent: object) -> Any:
    """Imports the module for an agent."""
    return importlib.import_module(f"{__name__}.{_module(agent)}")


async def run(agent: Any, event: Event) -> Any:
    """Lets an agent answer an event."""
    return await runner_of(agent).run(agent, Turn(event))
