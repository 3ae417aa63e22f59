"""An agent of pydantic-ai."""

from typing import Any

from pydantic_ai import messages  # type: ignore[import-not-found]

from manes._program.turn import Turn
from manes._program.values import write


async def run(agent: Any, turn: Turn) -> Any:
    adapter = messages.ModelMessagesTypeAdapter
    history = adapter.validate_json(write(turn.state or [])) or list(map(_message, turn.history))
    result = await agent.run(turn.text, message_history=history)
    turn.keep(adapter.dump_python(result.all_messages(), mode="json"))
    return result.output


def _message(message: dict[str, Any]) -> Any:
    if message["role"] == "assistant":
        return messages.ModelResponse([messages.TextPart(message["content"])])
    return messages.ModelRequest([messages.UserPromptPart(message["content"])])
