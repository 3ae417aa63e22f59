"""A crew, a flow or a single agent of CrewAI. Only an agent has a conversation."""

import asyncio
from typing import Any

from manes._failure import Reject
from manes._program import activation
from manes._program.turn import Turn


async def run(entry: Any, turn: Turn) -> Any:
    # CrewAI refuses to work in a running event loop.
    return await asyncio.to_thread(_run, entry, turn)


def _run(entry: Any, turn: Turn) -> Any:
    if getattr(type(entry), "is_crew_class", False):
        entry = entry.crew()
    if hasattr(type(entry), "execute_task"):
        output = entry.kickoff(turn.messages)
        turn.keep_answer(output.raw)
    else:
        output = entry.kickoff(inputs=_inputs(entry, turn))
    if not hasattr(output, "raw"):
        return output
    return output.pydantic or getattr(output, "json_dict", None) or output.raw


def _inputs(entry: Any, turn: Turn) -> Any:
    if isinstance(turn.data, dict):
        return turn.data
    names = sorted(entry.fetch_inputs()) if hasattr(type(entry), "fetch_inputs") else []
    if len(names) > 1:
        template = ", ".join(f'{name} = "{{text}}"' for name in names)
        raise Reject(
            f"the crew needs the inputs {', '.join(names)}; send a JSON object with them, or write "
            f"them in the manifest, as in `input = {{ {template} }}`"
        )
    if not names:
        activation.warn_once(
            "the text of the event reaches no task; name its input in the manifest, "
            'as in `input = { topic = "{text}" }`'
        )
    return dict.fromkeys(names, turn.text)
