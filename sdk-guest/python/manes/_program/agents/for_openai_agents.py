"""An agent of the OpenAI Agents SDK. After a handoff, the next turn goes to the same agent."""

import dataclasses
import sys
from typing import Any, get_args

from agents import Agent, Runner  # type: ignore[import-not-found]
from pydantic import TypeAdapter  # type: ignore[import-not-found]

from manes._program import activation
from manes._program.turn import Turn

_FAILED = "An error occurred while running the tool"


async def run(agent: Any, turn: Turn) -> Any:
    state = turn.state or {"items": [], "agent": agent.name}
    items = [*state["items"], *turn.history, {"role": "user", "content": turn.text}]
    context = _context(agent, state.get("context") or {})
    if (first := _named(state["agent"], agent)) is not agent:
        activation.warn_once(
            f"after a handoff, this turn begins at the agent {first.name}; "
            f"if each turn should begin at {agent.name}, call that agent in a function"
        )
    result = await Runner.run(first, items, context=context)
    if any(str(getattr(item, "output", "")).startswith(_FAILED) for item in result.new_items):
        advice = "; if it needs a context, call the agent in a function that makes one" if context is None else ""
        activation.warn_once(f"a tool has raised an error, which the Agents SDK has turned into its result{advice}")
    turn.keep(
        {"items": result.to_input_list(), "agent": result.last_agent.name, "context": context}
    )
    return result.final_output


def _context(agent: Any, fields: dict[str, Any]) -> Any:
    """Makes the context of ``Agent[Context]``, if its fields all have defaults."""
    [kind] = get_args(getattr(agent, "__orig_class__", None)) or [None]
    if not (dataclasses.is_dataclass(kind) or hasattr(kind, "model_validate")):
        return None
    try:
        return TypeAdapter(kind).validate_python(fields)
    except (TypeError, ValueError) as error:
        activation.warn_once(
            f"the agent gets no context: {error}; call it in a function that makes one"
        )
        return None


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
