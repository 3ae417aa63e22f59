"""For the OpenAI Agents SDK.

For example::

    from manes.frameworks.openai_agents import ThreadSession, host_tools

    result = await Runner.run(Agent("desk", tools=host_tools()), text, session=ThreadSession())
"""

import json
from typing import Any

from agents import FunctionTool  # type: ignore[import-not-found]

from manes._program import unfinished, values
from manes.frameworks._document import Document, open_document
from manes.frameworks._tools import Offer, offers

__all__ = ["ThreadSession", "host_tools"]


def host_tools(*patterns: str) -> list[FunctionTool]:
    """Returns the granted tools, or those that match patterns such as ``files/*``."""
    return [_tool(offer) for offer in offers(patterns)]


def _tool(offer: Offer) -> FunctionTool:
    async def invoke(context: object, text: str) -> str:
        try:
            arguments = json.loads(text or "{}")
        except ValueError as error:
            return f"invalid arguments: {error}"
        if not isinstance(arguments, dict):
            return "invalid arguments: they must be a JSON object"
        return await offer.call_async(**arguments)

    description = offer.tool.description
    return FunctionTool(offer.name, description, offer.schema, invoke, strict_json_schema=False)


class ThreadSession:
    """Keeps a conversation between the events of a thread. It needs the grant ``thread/*``."""

    def __init__(self, session_id: str = "default", session_settings: Any = None) -> None:
        self.session_id = session_id
        self.session_settings = session_settings

    async def get_items(self, limit: int | None = None) -> list[Any]:
        """Returns the items, or the last ``limit`` of them, oldest first."""
        if not unfinished.are_taken and (turns := unfinished.messages()):
            unfinished.are_taken = unfinished.are_kept = True
            await self.add_items(turns)
        if limit is None:
            limit = getattr(self.session_settings, "limit", None)
        lines = self._document().read().split("\n")[:-1]
        first = 0 if limit is None else max(len(lines) - limit, 0)
        return [json.loads(line) for line in lines[first:]]

    async def add_items(self, items: list[Any]) -> None:
        """Adds items at the end."""
        document = self._document()
        document.write(document.read() + "".join(f"{values.write(item)}\n" for item in items))

    async def pop_item(self) -> Any:
        """Removes the last item and returns it, or None if there is none."""
        document = self._document()
        rest, newline, last = document.read().removesuffix("\n").rpartition("\n")
        document.write(rest + newline)
        return json.loads(last) if last else None

    async def clear_session(self) -> None:
        """Removes all items."""
        self._document().write("")

    def _document(self) -> Document:
        return open_document("sessions", self.session_id)
