"""An agent or a team of AutoGen."""

from typing import Any

from autogen_agentchat.messages import TextMessage  # type: ignore[import-not-found]

from manes._program.turn import Turn


async def run(agent: Any, turn: Turn) -> Any:
    if turn.state:
        await agent.load_state(turn.state)
    said = [*turn.history, {"role": "user", "content": turn.text}]
    task = [TextMessage(content=each["content"], source=each["role"]) for each in said]
    result = await agent.run(task=task)
    turn.keep(await agent.save_state())
    # A team often ends with a message that is only its word for the end.
    texts = [message.to_text() for message in result.messages[len(task) :]]
    reason = result.stop_reason or ""
    return next((text for text in reversed(texts) if f"'{text.strip()}'" not in reason), "")
