"""For pydantic-ai.

For example::

    from manes.frameworks.pydantic_ai import host_tools

    agent = Agent("openai:gpt-4o", tools=host_tools())
"""

from pydantic_ai import Tool  # type: ignore[import-not-found]

from manes.frameworks._tools import offers

__all__ = ["host_tools"]


def host_tools(*patterns: str) -> list[Tool]:
    """Returns the granted tools, or those that match patterns such as ``files/*``."""
    return [
        Tool.from_schema(offer.call_async, offer.name, offer.tool.description, offer.schema)
        for offer in offers(patterns)
    ]
