"""An agent of smolagents."""

import asyncio
from dataclasses import dataclass
from typing import Any

from smolagents import ChatMessage, MessageRole  # type: ignore[import-not-found]
from smolagents.memory import MemoryStep  # type: ignore[import-not-found]

from manes._program.turn import Turn


@dataclass
class _Earlier(MemoryStep):  # type: ignore[misc]
    """The steps of earlier turns, as the model has seen them."""

    said: list[dict[str, str]]

    def to_messages(self, summary_mode: bool = False) -> list[Any]:
        return [
            ChatMessage(MessageRole(each["role"]), [{"type": "text", "text": each["content"]}])
            for each in self.said
        ]


async def run(agent: Any, turn: Turn) -> Any:
    if earlier := (turn.state or []) + turn.history:
        agent.memory.steps.append(_Earlier(earlier))
    answer = await asyncio.to_thread(agent.run, turn.text, reset=False)
    messages = [message for step in agent.memory.steps for message in step.to_messages()]
    turn.keep([{"role": each.role, "content": _text(each.content)} for each in messages])
    return getattr(answer, "output", answer)


def _text(content: Any) -> str:
    return (
        content if isinstance(content, str) else "".join(part.get("text", "") for part in content)
    )
