"""An agent of pydantic-ai."""

from typing import Any

from pydantic_ai import messages  # type: ignore[import-not-found]

from manes._program.turn import Turn
from manes._program.values import write


async def run(agent: Any, turn: Turn) -> Any:
    adapter = messages.ModelMessagesTypeAdapter
    history = adapter.validate_json(write(turn.state or [])) + list(map(_message, turn.history))
    if history and not turn.state:
        # The library adds the system prompt only to an empty history.
        if parts := await _system_prompt(agent, turn.text):
            history.insert(0, messages.ModelRequest(parts))
    result = await agent.run(turn.text, message_history=history)
    turn.keep(adapter.dump_python(result.all_messages(), mode="json"))
    return result.output if hasattr(result, "output") else result.data


async def _system_prompt(agent: Any, text: str) -> Any:
    if hasattr(agent, "system_prompt_parts"):
        return await agent.system_prompt_parts(prompt=text)
    return list(map(messages.SystemPromptPart, getattr(agent, "_system_prompts", ())))


def _message(message: dict[str, Any]) -> Any:
    if message["role"] == "assistant":
        return messages.ModelResponse([messages.TextPart(message["content"])])
    return messages.ModelRequest([messages.UserPromptPart(message["content"])])
