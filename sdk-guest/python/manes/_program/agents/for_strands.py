"""An agent of Strands."""

from typing import Any

from manes._program.turn import Turn


async def run(agent: Any, turn: Turn) -> Any:
    said = [{"role": each["role"], "content": [{"text": each["content"]}]} for each in turn.history]
    agent.messages[:] = [*(turn.state or agent.messages), *said]
    result = await agent.invoke_async(turn.text)
    turn.keep(agent.messages)
    return getattr(result, "structured_output", None) or str(result).removesuffix("\n")
