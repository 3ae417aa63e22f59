"""A NATS client that makes one request at a time."""

import asyncio
import base64
import json
from collections.abc import AsyncIterator
from dataclasses import dataclass
from datetime import datetime
from typing import Any

from cluster import PATIENCE_S, Failed
from network import LOOPBACK

NO_MESSAGE = 10037


@dataclass(frozen=True)
class StoredMessage:
    sequence: int
    time: float
    subject: str
    headers: dict[str, str]
    data: bytes


class JetStream:
    """Connects when it is first used, and again after `close`."""

    def __init__(self, port: int) -> None:
        self.port = port
        self.connection: tuple[asyncio.StreamReader, asyncio.StreamWriter] | None = None

    def close(self) -> None:
        if self.connection:
            self.connection[1].close()
        self.connection = None

    async def request(self, subject: str, data: bytes) -> Any:
        if not self.connection:
            self.connection = await asyncio.open_connection(LOOPBACK, self.port)
            self.connection[1].write(b'CONNECT {"verbose":false}\r\nSUB answers 1\r\n')
        reader, writer = self.connection
        writer.write(b"PUB %s answers %d\r\n%s\r\n" % (subject.encode(), len(data), data))
        async with asyncio.timeout(PATIENCE_S):
            while not (line := await reader.readuntil(b"\r\n")).startswith(b"MSG"):
                if line.startswith(b"PING"):
                    writer.write(b"PONG\r\n")
            return json.loads(await reader.readexactly(int(line.split()[-1]) + 2))

    async def ask(self, what: str, **request: Any) -> Any:
        """The answer of the API, which may be an error."""
        return await self.request(f"$JS.API.{what}", json.dumps(request).encode() if request else b"")

    async def demand(self, what: str, **request: Any) -> Any:
        if "error" in (answer := await self.ask(what, **request)):
            raise Failed(f"NATS has refused {what}: {answer['error']}")
        return answer

    async def store(self, subject: str, data: bytes) -> bool:
        """True if a stream has stored the message."""
        return "error" not in await self.request(subject, data)

    async def read(self, stream: str, subjects: str, sequence: int) -> AsyncIterator[StoredMessage]:
        """The messages from this sequence number on."""
        while "message" in (answer := await self.ask(f"STREAM.MSG.GET.{stream}", seq=sequence, next_by_subj=subjects)):
            found = answer["message"]
            lines = base64.b64decode(found.get("hdrs", "")).decode().splitlines()
            headers = dict(line.split(": ", 1) for line in lines if ": " in line)
            time = datetime.fromisoformat(found["time"]).timestamp()
            yield StoredMessage(found["seq"], time, found["subject"], headers, base64.b64decode(found.get("data", "")))
            sequence = found["seq"] + 1
        if answer["error"]["err_code"] != NO_MESSAGE:
            raise Failed(f"cannot read the stream {stream}: {answer['error']}")
