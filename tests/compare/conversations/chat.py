"""The model client and the tool of the peers."""

import json
from typing import Any

import aiohttp
from work import PROMPT, TOOL, TOOL_DESCRIPTION, TOOL_RESULT

Message = dict[str, Any]
TOOLS = [
    {"type": "function", "function": {"name": TOOL, "description": TOOL_DESCRIPTION, "parameters": {"type": "object"}}}
]


def opening(question: str) -> list[Message]:
    return [{"role": "system", "content": PROMPT}, {"role": "user", "content": question}]


async def complete(session: aiohttp.ClientSession, messages: list[Message]) -> Message:
    """The next message of the model. The mock sends each tool call in one piece."""
    request = {"model": "mock", "messages": messages, "tools": TOOLS, "stream": True}
    text, calls = "", []
    async with session.post("/v1/chat/completions", json=request, raise_for_status=True) as response:
        async for line in response.content:
            if line.startswith(b"data: {"):
                delta = json.loads(line.removeprefix(b"data: "))["choices"][0]["delta"]
                text += delta.get("content", "")
                calls += delta.get("tool_calls", [])
    return {"role": "assistant", "content": text, "tool_calls": calls}


def call_tools(message: Message) -> list[Message]:
    return [{"role": "tool", "tool_call_id": call["id"], "content": TOOL_RESULT} for call in message["tool_calls"]]
