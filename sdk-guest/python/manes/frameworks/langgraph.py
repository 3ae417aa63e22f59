"""For LangGraph and LangChain.

For example::

    from manes.frameworks.langgraph import ThreadSaver, host_tools

    agent = create_agent("openai:gpt-4o", host_tools(), checkpointer=ThreadSaver())
"""

from typing import Any

from langchain_core.tools import BaseTool  # type: ignore[import-not-found]

from manes.frameworks._checkpoints import ThreadSaver
from manes.frameworks._tools import offers

__all__ = ["ThreadSaver", "host_tools"]


def host_tools(*patterns: str) -> list[BaseTool]:
    """Returns the granted tools, or those that match patterns such as ``files/*``."""
    return [
        _HostTool(
            name=offer.name,
            description=offer.tool.description,
            args_schema=offer.schema,
            offer=offer,
        )
        for offer in offers(patterns)
    ]


class _HostTool(BaseTool):  # type: ignore[misc]
    """Unlike ``StructuredTool``, it passes on an argument with the name ``config``."""

    offer: Any

    def _run(self, /, **arguments: Any) -> Any:
        return self.offer.call(**arguments)

    async def _arun(self, /, **arguments: Any) -> Any:
        return await self.offer.call_async(**arguments)
