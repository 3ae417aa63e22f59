"""The transports of the package ``mcp``, on which the MCP clients of frameworks are built.

A session is served from the host's tools, so rules, approvals and replay apply to its calls.
"""

import asyncio
import importlib
import math
import shutil
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress
from typing import Any

from manes._failure import Denied
from manes._program import activation, exchange
from manes._program.clients import mcp_sections
from manes._program.hooks import patch

_PING = b'{"jsonrpc":"2.0","id":0,"method":"ping"}'


def adapt_stdio(module: Any) -> None:
    """Replaces the client that starts a server."""

    @asynccontextmanager
    async def stdio_client(server: Any, errlog: object = None) -> AsyncIterator[Any]:
        command = [server.command, *server.args]
        if (section := mcp_sections.for_command(command)) is None:
            raise mcp_sections.missing_command(command, server.cwd)
        async with _session(section) as streams:
            yield streams

    # An activation can import only those interfaces of the host that the snapshot has.
    importlib.import_module("manes._program.clients.mcp_server")
    patch(module, stdio_client=stdio_client)
    _find_launchers()


def _find_launchers() -> None:
    """Programs check that the command of their server is installed, which only the host needs."""
    real = shutil.which

    def which(cmd: Any, *arguments: Any, **options: Any) -> Any:
        if activation.event and mcp_sections.is_launcher(cmd):
            return cmd
        return real(cmd, *arguments, **options)

    patch(shutil, which=which)


def adapt_sse(module: Any) -> None:
    """Replaces the client for server-sent events."""

    @asynccontextmanager
    async def sse_client(url: str, *arguments: object, **options: object) -> AsyncIterator[Any]:
        if (section := mcp_sections.for_url(str(url))) is None:
            raise mcp_sections.missing_url(str(url))
        async with _session(section) as streams:
            yield streams

    patch(module, sse_client=sse_client)


def adapt_streamable_http(module: Any) -> None:
    """Replaces the client for Streamable HTTP, which has had two names."""
    # Version 1 also yields a function that returns the id of the session.
    extra = (lambda: None,) if hasattr(module, "GetSessionIdCallback") else ()

    def replacing(original: Any) -> Any:
        @asynccontextmanager
        async def client(url: str, *arguments: object, **options: object) -> AsyncIterator[Any]:
            if section := mcp_sections.for_url(str(url)):
                async with _session(section) as streams:
                    yield (*streams, *extra)
            else:
                await _require_http_grant(str(url))
                async with original(url, *arguments, **options) as streams:
                    yield streams

        return client

    old, new = "streamablehttp_client", "streamable_http_client"
    for name in [name for name in (old, new) if hasattr(module, name)] or [new]:
        patch(module, **{name: replacing(getattr(module, name))})


async def _require_http_grant(url: str) -> None:
    """A grant for plain requests also reaches a server. The client would hide a denial."""
    try:
        headers = [("content-type", "application/json")]
        (await exchange.send_async(exchange.Request("POST", url, headers, _PING))).close()
    except Denied:
        raise mcp_sections.missing_url(url) from None
    except exchange.FAILURES:
        # The client meets the same failure, and reports it in its own way.
        return


@asynccontextmanager
async def _session(section: str) -> AsyncIterator[tuple[Any, Any]]:
    """Yields the streams from which a client reads, and to which it writes."""
    from manes._program.clients.mcp_server import Message, Server

    anyio, pydantic, types, messages = map(
        importlib.import_module, ("anyio", "pydantic", "mcp.types", "mcp.shared.message")
    )
    parse = pydantic.TypeAdapter(types.JSONRPCMessage).validate_python
    to_client, from_server = anyio.create_memory_object_stream(math.inf)
    to_server, from_client = anyio.create_memory_object_stream(math.inf)

    def reply(message: Message) -> None:
        # The client may have stopped reading.
        with suppress(anyio.BrokenResourceError, anyio.ClosedResourceError):
            to_client.send_nowait(messages.SessionMessage(parse(message)))

    async def serve() -> None:
        async for each in from_client:
            server.receive(each.message.model_dump(mode="json", by_alias=True, exclude_none=True))

    server = Server(section, reply)
    with to_client, from_server, to_server, from_client:
        serving = asyncio.create_task(serve())
        try:
            yield from_server, to_server
        finally:
            serving.cancel()
            server.close()
