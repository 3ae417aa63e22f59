"""The connector of aiohttp. Its own parser reads the answer, and its own timer for the whole request ends the wait."""

import asyncio
import errno
from typing import Any

from manes._program import exchange
from manes._program.clients import http1
from manes._program.hooks import patch


def adapt(aiohttp: Any) -> None:
    """Makes the default connector call the host."""

    async def connect(connector: Any, request: Any, *arguments: object, **options: object) -> Any:
        if connector._get_fingerprint(request):
            raise aiohttp.ClientConnectionError("the sandbox cannot check fingerprints")
        protocol = connector._factory()
        protocol.connection_made(_Transport(aiohttp, protocol, request))
        return protocol

    patch(aiohttp.TCPConnector, _create_connection=connect)


class _Transport(asyncio.Transport):
    """It carries one request to the host."""

    def __init__(self, aiohttp: Any, protocol: Any, request: Any) -> None:
        super().__init__()
        self._aiohttp, self._protocol, self._key = aiohttp, protocol, request.connection_key
        scheme = "https" if self._key.is_ssl else "http"
        self._incoming = http1.Incoming(http1.origin(scheme, self._key.host, self._key.port))
        self._loop = asyncio.get_running_loop()
        self._task: asyncio.Task[None] | None = None
        self._has_continued = self._is_closing = False

    def write(self, data: bytes | bytearray | memoryview) -> None:
        self._incoming.write(data)
        if self._incoming.expects_continue and not self._has_continued:
            self._has_continued = True
            self._loop.call_soon(self._protocol.data_received, http1.CONTINUE)
        if self._incoming.is_complete and self._task is None:
            self._task = self._loop.create_task(self._exchange())

    def pause_reading(self) -> None:
        """The host has the answer in its memory, so a slow reader saves nothing."""

    def resume_reading(self) -> None:
        """Reading never pauses."""

    def is_closing(self) -> bool:
        return self._is_closing

    def close(self) -> None:
        if not self._is_closing and not self._loop.is_closed():
            self._loop.call_soon(self._protocol.connection_lost, None)
            if self._task:
                self._task.cancel()
        self._is_closing = True

    abort = close

    async def _exchange(self) -> None:
        # Only the host knows how long the server has been silent.
        silence, self._protocol._read_timeout = self._protocol._read_timeout, None
        self._protocol._drop_timeout()
        try:
            request = self._incoming.request(silence or None)
            answer = await exchange.send_async(request)
        except TimeoutError:
            self._protocol._on_read_timeout()
            return
        except Exception as error:
            failure = self._aiohttp.ClientConnectorError(self._key, OSError(errno.EIO, str(error)))
            _fail(self._protocol, failure, error)
            return
        try:
            outgoing = http1.Outgoing(request, answer)
            self._receive(outgoing.head)
            async for piece in answer:
                self._receive(outgoing.frame(piece))
            self._receive(outgoing.end)
        except Exception as error:
            reader = self._protocol._payload or self._protocol
            _fail(reader, self._aiohttp.ClientPayloadError(str(error)), error)
        finally:
            answer.close()

    def _receive(self, data: bytes) -> None:
        if data and not self._is_closing:
            self._protocol.data_received(data)


def _fail(reader: Any, failure: Exception, cause: Exception) -> None:
    failure.__cause__ = cause
    reader.set_exception(failure)
