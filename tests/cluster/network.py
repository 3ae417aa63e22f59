"""Ports, HTTP requests and connections that can be cut. Everything stays on loopback."""

import asyncio
import json
import random
import socket
from collections.abc import AsyncGenerator, AsyncIterator, Awaitable, Callable
from contextlib import suppress
from typing import Any

LOOPBACK = "127.0.0.1"
# The kernel gives higher ports to clients, which could take the port of a killed process.
PORTS = iter(random.sample(range(27000, 32000), 5000) * 20)

Handler = Callable[[asyncio.StreamReader, asyncio.StreamWriter], Awaitable[None]]


class Refused(Exception):
    """An answer with an error status."""

    def __init__(self, status: int, text: str) -> None:
        super().__init__(f"status {status}: {text}")
        self.status = status


class Incomplete(Refused):
    """An answer that lacks some partitions. Clients treat it like an outage."""

    def __init__(self, missing: str) -> None:
        super().__init__(503, f"the answer lacks the partitions {missing}")
        self.missing = missing


def free_port() -> int:
    for port in PORTS:
        with socket.socket() as probe, suppress(OSError):
            probe.bind((LOOPBACK, port))
            return port
    raise RuntimeError("no port is free")


async def listen(handler: Handler) -> int:
    """Serves connections until the event loop ends, and returns the port."""
    tasks: set[asyncio.Task[None]] = set()

    async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        try:
            with suppress(OSError, EOFError):
                await handler(reader, writer)
        finally:
            writer.close()

    def accept(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        task = asyncio.create_task(serve(reader, writer))
        tasks.add(task)
        task.add_done_callback(tasks.discard)

    port = free_port()
    await asyncio.start_server(accept, LOOPBACK, port, backlog=4096)
    return port


async def relay(port: int, is_cut: Callable[[], bool]) -> int:
    """A second port for a server. During a cut, nothing arrives and nothing is closed, as with a pulled cable."""

    async def pump(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with suppress(OSError):
            while not reader.at_eof():
                data = await reader.read(1 << 16)
                while is_cut():
                    await asyncio.sleep(0.05)
                writer.write(data)
                await writer.drain()
        writer.close()

    async def forward(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        far_reader, far_writer = await asyncio.open_connection(LOOPBACK, port)
        await asyncio.gather(pump(reader, far_writer), pump(far_reader, writer))

    return await listen(forward)


async def read_head(reader: asyncio.StreamReader) -> tuple[str, dict[str, str]]:
    """The target of a request or the status of an answer, and the headers."""
    first, *lines = (await reader.readuntil(b"\r\n\r\n")).decode().strip().split("\r\n")
    pairs = (line.split(":", 1) for line in lines)
    return first.split()[1], {name.lower(): value.strip() for name, value in pairs}


async def read_body(reader: asyncio.StreamReader, headers: dict[str, str]) -> AsyncIterator[bytes]:
    if headers.get("transfer-encoding") != "chunked":
        yield await reader.readexactly(int(headers.get("content-length", 0)))
        return
    while size := int(await reader.readuntil(b"\r\n"), 16):
        yield (await reader.readexactly(size + 2))[:-2]
    await reader.readexactly(2)


async def joined(pieces: AsyncIterator[bytes]) -> str:
    return b"".join([piece async for piece in pieces]).decode()


def encoded(port: int, path: str, body: Any = None, **headers: str) -> bytes:
    """A GET, or a POST if there is a body."""
    method, data = ("GET", "") if body is None else ("POST", json.dumps(body))
    headers |= {"host": f"{LOOPBACK}:{port}", "content_type": "application/json", "content_length": str(len(data))}
    lines = "".join(f"{name.replace('_', '-')}: {value}\r\n" for name, value in headers.items())
    return f"{method} {path} HTTP/1.1\r\n{lines}\r\n{data}".encode()


async def request(port: int, path: str, body: Any = None, **headers: str) -> AsyncGenerator[bytes, None]:
    """Sends a request on a new connection, and yields the answer as it arrives."""
    reader, writer = await asyncio.open_connection(LOOPBACK, port)
    try:
        writer.write(encoded(port, path, body, **headers))
        status, answered = await read_head(reader)
        if int(status) >= 400:
            raise Refused(int(status), f"{path}: {await joined(read_body(reader, answered))}")
        if missing := answered.get("manes-missing-partitions"):
            raise Incomplete(missing)
        async for piece in read_body(reader, answered):
            yield piece
    finally:
        writer.close()


async def server_events(pieces: AsyncIterator[bytes]) -> AsyncIterator[dict[str, str]]:
    """The fields of each server-sent event."""
    rest = b""
    async for piece in pieces:
        *events, rest = (rest + piece).split(b"\n\n")
        for event in events:
            yield dict(line.split(": ", 1) for line in event.decode().split("\n") if ": " in line)


async def probe(port: int, path: str) -> str | None:
    """The answer to a GET, or None if there is no good one soon."""
    with suppress(OSError, EOFError, Refused):
        return await asyncio.wait_for(joined(request(port, path)), 2)
    return None
