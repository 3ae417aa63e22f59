"""A model server with the streaming chat protocol of OpenAI: `mock_model.py BEHAVIOUR`, with a `Behaviour` as JSON.

It prints its port, and ends when its input is closed. `GET /counts` returns its `Counts`.
"""

import asyncio
import json
import re
import sys
from dataclasses import asdict, dataclass
from typing import Any, cast

from work import TOOL_RESULT, WARM_UP, answer_to

LENGTH = re.compile(rb"\r\ncontent-length: *(\d+)", re.IGNORECASE)
USAGE = {"prompt_tokens": 50, "completion_tokens": 10, "total_tokens": 60}
# Held answers are released if no request has arrived for this time.
QUIET_S = 5


@dataclass
class Behaviour:
    latency_s: float = 0
    #: Number of tool calls in the first turn. With 0, a conversation has only one turn.
    tool_calls: int = 1
    #: The first answers are held until this number of requests is in flight.
    hold: int = 0
    #: Requests above this number in flight get the status 429.
    capacity: int | None = None
    retry_after_s: int | None = None


@dataclass
class Counts:
    #: All requests, including the refused ones.
    requests: int = 0
    refused: int = 0
    peak: int = 0
    #: Answers that end a conversation.
    final: int = 0


def response(status: str, content_type: str, body: str, headers: str = "") -> bytes:
    """The body has to be ASCII."""
    head = f"HTTP/1.1 {status}\r\ncontent-type: {content_type}\r\ncontent-length: {len(body)}\r\n{headers}"
    return f"{head}\r\n{body}".encode("ascii")


def stream(deltas: list[dict[str, Any]], reason: str) -> bytes:
    chunks: list[dict[str, Any]] = [{"choices": [{"index": 0, "delta": delta}]} for delta in deltas]
    chunks.append({"choices": [{"index": 0, "delta": {}, "finish_reason": reason}], "usage": USAGE})
    events = "".join(f"data: {json.dumps(chunk)}\n\n" for chunk in chunks)
    return response("200 OK", "text/event-stream", events + "data: [DONE]\n\n")


def tool_call(name: str, number: int) -> dict[str, Any]:
    function = {"name": name, "arguments": json.dumps({"number": number})}
    return {"tool_calls": [{"index": number, "id": f"call{number}", "type": "function", "function": function}]}


class Model:
    def __init__(self, behaviour: Behaviour) -> None:
        self.behaviour = behaviour
        self.counts = Counts()
        self.loop = asyncio.get_running_loop()
        self.in_flight = 0
        self.holds = behaviour.hold > 0
        self.held: list[tuple[asyncio.Transport, bytes, bool]] = []
        self.quiet: asyncio.TimerHandle | None = None

    def receive(self, client: asyncio.Transport, request: dict[str, Any]) -> None:
        question = next(message["content"] for message in request["messages"] if message["role"] == "user")
        if question == WARM_UP:
            client.write(self.reply(question, request)[0])
            return
        self.counts.requests += 1
        if self.in_flight == self.behaviour.capacity:
            self.refuse(client)
            return
        self.in_flight += 1
        self.counts.peak = max(self.counts.peak, self.in_flight)
        reply, is_final = self.reply(question, request)
        if self.holds:
            self.hold(client, reply, is_final)
        else:
            self.loop.call_later(self.behaviour.latency_s, self.send, client, reply, is_final)

    def reply(self, question: str, request: dict[str, Any]) -> tuple[bytes, bool]:
        """The response, and whether it ends the conversation. Only the right tool results lead to the right answer."""
        calls = self.behaviour.tool_calls
        results = [message["content"] for message in request["messages"] if message["role"] == "tool"]
        if calls and not results and request.get("tools"):
            name = request["tools"][0]["function"]["name"]
            return stream([tool_call(name, number) for number in range(calls)], "tool_calls"), False
        # A toolbox returns its text as JSON.
        is_right = [result.strip('"') for result in results] == [TOOL_RESULT] * calls
        text = answer_to(question) if is_right else f"wrong tool results: {results}"
        return stream([{"content": text}], "stop"), True

    def refuse(self, client: asyncio.Transport) -> None:
        self.counts.refused += 1
        wait_s = self.behaviour.retry_after_s
        headers = "" if wait_s is None else f"retry-after: {wait_s}\r\n"
        body = json.dumps({"error": {"message": "Rate limit reached", "code": "rate_limit_exceeded"}})
        client.write(response("429 Too Many Requests", "application/json", body, headers))

    def hold(self, client: asyncio.Transport, reply: bytes, is_final: bool) -> None:
        self.held.append((client, reply, is_final))
        if self.quiet:
            self.quiet.cancel()
        # The short delay after the last request lets the sampler see the memory of all conversations.
        self.quiet = self.loop.call_later(0.2 if len(self.held) >= self.behaviour.hold else QUIET_S, self.release)

    def release(self) -> None:
        self.holds = False
        for held in self.held:
            self.send(*held)
        self.held.clear()

    def send(self, client: asyncio.Transport, reply: bytes, is_final: bool) -> None:
        self.in_flight -= 1
        if not client.is_closing():
            self.counts.final += is_final
            client.write(reply)


class Connection(asyncio.Protocol):
    def __init__(self, model: Model) -> None:
        self.model = model
        self.received = b""

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self.client = cast(asyncio.Transport, transport)

    def data_received(self, data: bytes) -> None:
        self.received += data
        head, has_ended, body = self.received.partition(b"\r\n\r\n")
        length = LENGTH.search(head)
        if not has_ended or (length and len(body) < int(length[1])):
            return
        self.received = b""
        if head.startswith(b"POST /v1/chat/completions "):
            self.model.receive(self.client, json.loads(body))
            return
        if head.startswith(b"GET /counts "):
            self.client.write(response("200 OK", "application/json", json.dumps(asdict(self.model.counts))))
        else:
            self.client.write(response("404 Not Found", "application/json", "{}"))
        self.client.close()


async def main() -> None:
    model = Model(Behaviour(**json.loads(sys.argv[1])))
    server = await model.loop.create_server(lambda: Connection(model), "127.0.0.1", 0, backlog=16384)
    print(server.sockets[0].getsockname()[1], flush=True)
    await asyncio.to_thread(sys.stdin.read)


if __name__ == "__main__":
    asyncio.run(main())
