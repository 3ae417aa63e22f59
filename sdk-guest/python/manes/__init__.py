"""Write agents, capabilities and toolboxes for Manes.

An agent handles events. A handler gets the data of an event and returns the events to emit::

    from dataclasses import dataclass
    from manes import Agent, emit

    agent = Agent("hello", "Greets people by name", publishes=["hello.greeted"])

    @dataclass
    class Ask:
        name: str

    @agent.on("hello.greet")
    def greet(ask: Ask):
        return emit("hello.greeted", {"text": f"Hello, {ask.name}"})

These modules are separate, because a component claims only the interfaces that it uses:
``manes.models``, ``manes.tools``, ``manes.memory``, ``manes.schedules``, ``manes.tasks``,
``manes.http``, ``manes.relay``.
``manes.testing`` runs agents in unit tests.
"""

from manes import log
from manes._agent import Agent
from manes._capability import Capability
from manes._event import Draft, Event, emit
from manes._failure import (
    Conflict,
    Denied,
    Failed,
    Invalid,
    Malformed,
    OverBudget,
    Reject,
    Retry,
    Unavailable,
)
from manes._host import attempt, config
from manes._toolbox import Key, Toolbox

__all__ = [
    "Agent",
    "Capability",
    "Conflict",
    "Denied",
    "Draft",
    "Event",
    "Failed",
    "Invalid",
    "Key",
    "Malformed",
    "OverBudget",
    "Reject",
    "Retry",
    "Toolbox",
    "Unavailable",
    "attempt",
    "config",
    "emit",
    "log",
]
