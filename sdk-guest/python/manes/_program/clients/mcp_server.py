"""Answers the messages of an MCP client with the host's tools of one ``[mcp]`` section."""

import asyncio
from collections.abc import Callable
from typing import Any

from manes import _failure, tools

Message = dict[str, Any]

_METHOD_NOT_FOUND, _INTERNAL_ERROR = -32601, -32603
#: These become results, which a model can read.
_PROBLEMS: dict[type[Exception], str] = {
    _failure.Failed: "",
    _failure.Invalid: "invalid arguments: ",
    _failure.Denied: "denied: ",
    _failure.OverBudget: "refused: ",
    _failure.Unavailable: "unavailable: ",
}


class Server:
    """The server's end of one session. Requests run concurrently."""

    def __init__(self, section: str, reply: Callable[[Message], None]) -> None:
        self._section, self._reply = section, reply
        self._running: dict[object, asyncio.Task[None]] = {}

    def receive(self, message: Message) -> None:
        """Takes a message of the client."""
        method, parameters = message.get("method"), message.get("params") or {}
        if method and "id" in message:
            answering = self._answer(message["id"], method, parameters)
            self._running[message["id"]] = asyncio.create_task(answering)
        elif method == "notifications/cancelled":
            if task := self._running.pop(parameters.get("requestId"), None):
                task.cancel()

    def close(self) -> None:
        """Gives up the requests that are still running."""
        for task in self._running.values():
            task.cancel()

    async def _answer(self, request: object, method: str, parameters: Message) -> None:
        try:
            outcome = await self._outcome(method, parameters)
        except Exception as error:
            outcome = _error(_INTERNAL_ERROR, f"{type(error).__name__}: {error}")
        self._running.pop(request, None)
        self._reply({"jsonrpc": "2.0", "id": request, **outcome})

    async def _outcome(self, method: str, parameters: Message) -> Message:
        result: Message
        if method == "initialize":
            result = {
                "protocolVersion": parameters["protocolVersion"],
                "capabilities": {"tools": {}},
                "serverInfo": {"name": self._section, "version": ""},
            }
        elif method == "tools/list":
            result = {"tools": self._list()}
        elif method == "tools/call":
            result = await self._call(parameters["name"], parameters.get("arguments") or {})
        elif method in ("ping", "logging/setLevel"):
            result = {}
        else:
            problem = f"Manes passes on only the tools of [mcp.{self._section}], and not {method}"
            return _error(_METHOD_NOT_FOUND, problem)
        return {"result": result}

    def _list(self) -> list[Message]:
        prefix = f"{self._section}/"
        return [
            {
                "name": tool.name.removeprefix(prefix),
                "description": tool.description,
                "inputSchema": {"type": "object", **tool.parameters},
            }
            for tool in tools.available()
            if tool.name.startswith(prefix)
        ]

    async def _call(self, name: str, arguments: Message) -> Message:
        try:
            output = await tools.call_async(f"{self._section}/{name}", arguments)
        except tuple(_PROBLEMS) as error:
            return _content(f"{_PROBLEMS[type(error)]}{error}", is_error=True)
        data = {"structuredContent": output.data} if isinstance(output.data, dict) else {}
        return _content(output.text, is_error=False) | data


def _content(text: str, is_error: bool) -> Message:
    return {"content": [{"type": "text", "text": text}], "isError": is_error}


def _error(code: int, message: str) -> Message:
    return {"error": {"code": code, "message": message}}
