"""An agent of the OpenAI Agents SDK. After a handoff, the next turn goes to the same agent."""

import sys
from typing import Any

from agents import Agent, Runner  # type: ignore[import-not-found]

from manes._program import activation
from manes._program.turn import Turn


async def run(agent: Any, turn: Turn) -> Any:
    state = turn.state or {"items": turn.history, "agent": agent.name}
    items = [*state["items"], {"role": "user", "content": turn.text}]
    result = await Runner.run(_named(state["agent"], agent), items)
    turn.keep({"items": result.to_input_list(), "agent": result.last_agent.name})
    return result.final_output


def _named(name: str, first: Any) -> Any:
    """Finds an agent among the handoffs. ``handoff()`` hides its agent, so variables count too."""
    modules = [vars(each) for each in list(sys.modules.values()) if hasattr(each, "__dict__")]
    own = [each for each in modules if each.get("__file__") in activation.own_files]
    pending, seen = [first, *(value for each in own for value in each.values())], set()
    for each in pending:
        if isinstance(each, Agent) and id(each) not in seen:
            if each.name == name:
                return each
            seen.add(id(each))
            pending += each.handoffs
    return first
