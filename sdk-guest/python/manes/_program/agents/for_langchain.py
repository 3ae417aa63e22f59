"""A chain of LangChain, which keeps no conversation."""

from typing import Any

from manes._program.turn import Turn


async def run(chain: Any, turn: Turn) -> Any:
    result = await chain.ainvoke(turn.data)
    is_message = any(kind.__name__ == "BaseMessage" for kind in type(result).__mro__)
    return result.content if is_message else result
