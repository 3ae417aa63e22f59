"""A server that plays a model with the streaming protocol of OpenAI, and the web APIs of tools."""

import asyncio
import json
import time
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from typing import Any, Literal

from network import LOOPBACK, joined, listen, read_body, read_head


@dataclass
class Call:
    """A request to the model. Each host has its name as its credential."""

    host: str
    #: The messages of the user. The last one is the question.
    asked: list[str]
    #: The results of tools.
    results: list[str]
    time: float

    @property
    def question(self) -> str:
        return self.asked[-1]


@dataclass
class Reply:
    #: The answer, or the arguments of the tool as JSON.
    text: str
    #: The end of the name of a tool to call.
    tool: str | None = None
    #: The text arrives in about this number of pieces, which are spread over `seconds`.
    pieces: int = 1
    seconds: float = 0
    input_tokens: int = 100
    output_tokens: int = 20
    fault: Literal["rate limit", "broken stream"] | None = None
    pieces_per_write: int = 1


Model = Callable[[Call], Awaitable[Reply]]
#: Gets the target and the headers of a request, and returns the answer.
Api = Callable[[str, dict[str, str]], Awaitable[Any]]


def whole(status: str, value: Any) -> bytes:
    body = json.dumps(value)
    return f"HTTP/1.1 {status}\r\ncontent-type: application/json\r\ncontent-length: {len(body)}\r\n\r\n{body}".encode()


def chunk(data: str) -> bytes:
    event = f"data: {data}\n\n"
    return f"{len(event):x}\r\n{event}\r\n".encode()


def delta(change: dict[str, Any], reason: str | None = None, **more: Any) -> bytes:
    return chunk(json.dumps({"choices": [{"index": 0, "delta": change, "finish_reason": reason}], **more}))


async def send(reply: Reply, tools: list[str], writer: asyncio.StreamWriter) -> None:
    if reply.fault == "rate limit":
        writer.write(whole("429 Too Many Requests", {"error": {"code": "rate_limit_exceeded", "message": "Wait."}}))
        return
    writer.write(b"HTTP/1.1 200 OK\r\ncontent-type: text/event-stream\r\ntransfer-encoding: chunked\r\n\r\n")
    if reply.tool:
        [name] = [name for name in tools if name.endswith(reply.tool)]
        writer.write(delta({"tool_calls": [{"index": 0, "id": name, "type": "function", "function": {"name": name}}]}))
    starts = range(0, len(reply.text), -(-len(reply.text) // reply.pieces))
    began, unsent = time.monotonic(), b""
    for number, start in enumerate(starts, 1):
        text = reply.text[start : start + starts.step]
        arguments = {"tool_calls": [{"index": 0, "function": {"arguments": text}}]}
        unsent += delta(arguments if reply.tool else {"content": text})
        if number % reply.pieces_per_write and number < len(starts):
            continue
        await asyncio.sleep(began + reply.seconds * number / len(starts) - time.monotonic())
        writer.write(unsent)
        unsent = b""
        await writer.drain()
        if reply.fault == "broken stream" and 2 * number >= len(starts):
            raise ConnectionAbortedError
    usage = {"prompt_tokens": reply.input_tokens, "completion_tokens": reply.output_tokens}
    writer.write(delta({}, "tool_calls" if reply.tool else "stop", usage=usage) + chunk("[DONE]") + b"0\r\n\r\n")


class Mock:
    def __init__(self, model: Model, api: Api) -> None:
        self.model, self.api = model, api
        self.calls: list[Call] = []

    async def start(self) -> str:
        """Returns the address of the server."""
        return f"http://{LOOPBACK}:{await listen(self.serve)}"

    async def serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        while True:
            target, headers = await read_head(reader)
            body = json.loads(await joined(read_body(reader, headers)) or "null")
            if target != "/v1/chat/completions":
                writer.write(whole("200 OK", await self.api(target, headers)))
                continue
            call = Call(
                host=headers["authorization"].removeprefix("Bearer key-of-"),
                asked=[message["content"] for message in body["messages"] if message["role"] == "user"],
                results=[message["content"] for message in body["messages"] if message["role"] == "tool"],
                time=time.monotonic(),
            )
            self.calls.append(call)
            await send(await self.model(call), [tool["function"]["name"] for tool in body.get("tools", [])], writer)


def sections(url: str) -> str:
    """The part of a manifest for a mock at this address. It ends in the section of the model."""
    return f"""
[openapi.shop]
spec    = "shop.yaml"
url     = "{url}"
repeats = ["refund"]

[secret.model]
env = "MOCK_KEY"

[model.default]
uses = "openai/mock"
url  = "{url}/v1"
key  = "secret:model"
"""
