"""The socket of a connection of ``http.client``. It carries one request to the host."""

import io
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any

from manes._program import exchange
from manes._program.clients import http1

#: Makes a client's own exception from an error of the host.
Translation = Callable[[Exception], Exception]


class Socket:
    """It sends the request when the client reads the answer, and so has set its time limit."""

    def __init__(self, connection: Any, scheme: str, translate: Translation) -> None:
        # The host makes the connection, so a proxy is left out.
        host, port = connection.host, connection.port
        if connection._tunnel_host:
            host, port = connection._tunnel_host, connection._tunnel_port
        self._incoming = http1.Incoming(http1.origin(scheme, host, port))
        self._file = _AnswerFile(lambda: self._incoming.request(self._timeout), translate)
        self.settimeout(connection.timeout)

    def settimeout(self, timeout: object) -> None:
        self._timeout = timeout if isinstance(timeout, int | float) else None

    def setsockopt(self, *option: object) -> None:
        """The options of connections are the host's."""

    def sendall(self, data: bytes | bytearray | memoryview) -> None:
        self._incoming.write(data)

    def makefile(self, *arguments: object, **options: object) -> io.BufferedReader:
        return io.BufferedReader(self._file)

    def close(self) -> None:
        """As with a real socket, the file with the answer stays open."""


class EagerSocket(Socket):
    """It sends the request as soon as it is complete, because nobody may ask for the answer."""

    def sendall(self, data: bytes | bytearray | memoryview) -> None:
        super().sendall(data)
        if self._incoming.is_complete:
            self._file.start()


class _AnswerFile(io.RawIOBase):
    """The bytes of the answer. The first read sends the request, unless ``start`` has done so."""

    def __init__(self, request: Callable[[], exchange.Request], translate: Translation) -> None:
        self._request, self._translate = request, translate
        self._answer: exchange.Answer | None = None
        self._pieces: Iterator[bytes] = iter(())
        self._piece = io.BytesIO()

    def start(self) -> None:
        if self._answer is None:
            with self._raising():
                request = self._request()
                self._answer = exchange.send(request)
            self._pieces = filter(None, _encoded(request, self._answer))

    def readable(self) -> bool:
        return True

    def readinto(self, buffer: Any) -> int:
        self.start()
        if (count := self._piece.readinto(buffer)) or not len(buffer):
            return count
        with self._raising():
            self._piece = io.BytesIO(next(self._pieces, b""))
        return self._piece.readinto(buffer)

    def close(self) -> None:
        if self._answer:
            self._answer.close()
        super().close()

    @contextmanager
    def _raising(self) -> Iterator[None]:
        try:
            yield
        except exchange.FAILURES as error:
            raise self._translate(error) from error


def _encoded(request: exchange.Request, answer: exchange.Answer) -> Iterator[bytes]:
    outgoing = http1.Outgoing(request, answer)
    yield outgoing.head
    yield from map(outgoing.frame, answer)
    yield outgoing.end
