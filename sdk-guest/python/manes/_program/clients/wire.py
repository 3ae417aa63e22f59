"""The objects of ``http.client``, on which both requests and urllib are built."""

import io
from collections.abc import Mapping
from http import client
from typing import Any

from manes._program import exchange
from manes._program.clients import header


def send(method: str, url: str, headers: Mapping[Any, Any], body: Any, timeout: Any) -> "Response":
    """Sends a request whose parts have any of the types that ``http.client`` accepts."""
    pairs = [(_text(name), _text(value)) for name, value in headers.items()]
    seconds = timeout if isinstance(timeout, int | float) else None
    return Response(exchange.send(exchange.Request(method, url, pairs, _bytes(body), seconds)))


def _text(value: object) -> str:
    try:
        return header.text(value if isinstance(value, bytes) else str(value).encode("latin-1"))
    except UnicodeEncodeError:
        return str(value)


def _bytes(body: Any) -> bytes:
    if isinstance(body, str):
        return body.encode()
    if body is None or isinstance(body, bytes | bytearray | memoryview):
        return bytes(body or b"")
    return _bytes(body.read()) if hasattr(body, "read") else b"".join(map(_bytes, body))


class Response(io.RawIOBase):
    """An answer as a file, with the attributes of ``http.client.HTTPResponse`` that clients use."""

    def __init__(self, answer: exchange.Answer) -> None:
        self._answer = answer
        self._pieces = filter(None, answer)
        self._piece = io.BytesIO()
        self.status = answer.status
        self.reason = client.responses.get(answer.status, "")
        self.msg = client.HTTPMessage()
        for name, value in answer.headers:
            self.msg[name] = header.data(value).decode("latin-1")

    def readable(self) -> bool:
        return True

    def readinto(self, buffer: Any) -> int:
        if (count := self._piece.readinto(buffer)) or not len(buffer):
            return count
        try:
            self._piece = io.BytesIO(next(self._pieces, b""))
        except exchange.FAILURES as error:
            raise ConnectionError(str(error)) from error
        return self._piece.readinto(buffer)

    def isclosed(self) -> bool:
        return self.closed

    def close(self) -> None:
        self._answer.close()
        super().close()
