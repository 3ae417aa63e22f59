"""A shop on NATS that knows nothing of Manes. It speaks the protocol directly, so the example needs no package."""

import json
import secrets
import socket
from dataclasses import dataclass
from typing import Any


@dataclass
class Message:
    reply: str
    headers: dict[str, str]
    body: bytes


class Shop:
    """Places orders in the stream ORDERS, and reads streams with durable consumers."""

    def __init__(self, port: int) -> None:
        self.socket = socket.create_connection(("127.0.0.1", port), timeout=60)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.lines = self.socket.makefile("rb")
        self.inbox = f"_INBOX.{secrets.token_hex(8)}"
        self.socket.sendall(f'CONNECT {{"verbose":false,"headers":true}}\r\nSUB {self.inbox} 1\r\n'.encode())

    def send(self, subject: str, reply: str, body: Any, headers: dict[str, str]) -> None:
        head = "".join(f"{name}: {value}\r\n" for name, value in headers.items())
        head = f"NATS/1.0\r\n{head}\r\n"
        whole = (head + ("" if body is None else json.dumps(body))).encode()
        self.socket.sendall(f"HPUB {subject} {reply} {len(head)} {len(whole)}\r\n".encode() + whole + b"\r\n")

    def receive(self) -> Message:
        while (words := self.lines.readline().decode().split())[0] not in ("MSG", "HMSG"):
            if words[0] == "PING":
                self.socket.sendall(b"PONG\r\n")
        sizes = [0, int(words.pop())]
        if words[0] == "HMSG":
            sizes[0] = int(words.pop())
        whole = self.lines.read(sizes[1] + 2)[:-2]
        fields = (line.partition(": ") for line in whole[: sizes[0]].decode().splitlines()[1:-1])
        return Message("".join(words[3:]), {name: value for name, _, value in fields}, whole[sizes[0] :])

    def ask(self, subject: str, body: Any, headers: dict[str, str] | None = None) -> Any:
        self.send(subject, self.inbox, body, headers or {})
        answer = json.loads(self.receive().body)
        if "error" in answer:
            raise RuntimeError(f"{subject}: {answer['error']}")
        return answer

    def create(self, stream: str, subjects: str, consumer: str) -> None:
        self.ask(f"$JS.API.STREAM.CREATE.{stream}", {"name": stream, "subjects": [subjects]})
        config = {"durable_name": consumer, "ack_policy": "explicit"}
        self.ask(f"$JS.API.CONSUMER.CREATE.{stream}.{consumer}", {"stream_name": stream, "config": config})

    def settings(self, stream: str) -> Any:
        return self.ask(f"$JS.API.STREAM.INFO.{stream}", {})["config"]

    def place(self, number: int) -> None:
        order = {"item": "gift card" if number % 10 == 0 else "tea", "count": number % 3 + 1}
        self.ask("orders.placed", order, {"X-Order": str(number), "traceparent": trace_of(number)})

    def consume(self, stream: str, consumer: str) -> list[Message]:
        """Takes and confirms the messages that have arrived."""
        messages: list[Message] = []
        while True:
            self.send(f"$JS.API.CONSUMER.MSG.NEXT.{stream}.{consumer}", self.inbox, {"batch": 1, "no_wait": True}, {})
            if not (message := self.receive()).reply:
                return messages
            self.send(message.reply, "", None, {})
            messages.append(message)


def trace_of(number: int) -> str:
    return f"00-{number + 1:032x}-{1:016x}-01"
