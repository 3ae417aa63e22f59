"""The server's end of HTTP/1.1, for clients that write their requests as bytes."""

from http import client

from manes._failure import Invalid
from manes._program import exchange
from manes._program.clients import header

#: These concern one connection, which ends here.
_HOP_BY_HOP = {"connection", "expect", "keep-alive", "proxy-authorization", "transfer-encoding"}
_LAST_CHUNK = b"0\r\n\r\n"

CONTINUE = b"HTTP/1.1 100 Continue\r\n\r\n"


def origin(scheme: str, host: str, port: int | None) -> str:
    """Returns the beginning of an address. It omits a default port, as signed requests do."""
    name = f"[{host}]" if ":" in host and not host.startswith("[") else host
    is_default = port in (None, 443 if scheme == "https" else 80)
    return f"{scheme}://{name}" if is_default else f"{scheme}://{name}:{port}"


class Incoming:
    """One request, while the client writes it."""

    def __init__(self, origin: str) -> None:
        self._origin = origin
        self._unread = bytearray()
        self._head: exchange.Request | None = None
        self._body = bytearray()
        self.is_complete = False

    @property
    def expects_continue(self) -> bool:
        """Whether the client may be waiting for ``CONTINUE`` before it writes the body."""
        return self._head is not None and self._head.header("expect").lower() == "100-continue"

    def write(self, data: bytes | bytearray | memoryview) -> None:
        """Takes the next bytes."""
        self._unread += data
        self._head = self._head or self._read_head()
        if self._head is None or self.is_complete:
            return
        if "chunked" in self._head.header("transfer-encoding").lower():
            self._read_chunks()
        elif len(self._unread) >= (length := int(self._head.header("content-length") or 0)):
            self._body, self.is_complete = self._unread[:length], True

    def request(self, timeout: float | None = None) -> exchange.Request:
        """Returns the whole request."""
        if self._head is None or not self.is_complete:
            raise Invalid("the request is shorter than its headers announce")
        if self._head.header("upgrade").lower() == "websocket":
            raise Invalid("the sandbox has no WebSockets; move this work into an MCP server")
        headers = [pair for pair in self._head.headers if pair[0].lower() not in _HOP_BY_HOP]
        body = bytes(self._body)
        return exchange.Request(self._head.method, self._head.url, headers, body, timeout)

    def _read_head(self) -> exchange.Request | None:
        if (end := self._unread.find(b"\r\n\r\n")) < 0:
            return None
        first, *lines = map(header.text, self._unread[:end].split(b"\r\n"))
        del self._unread[: end + 4]
        method, target, _ = first.split(" ")
        pairs = (line.partition(":") for line in lines)
        headers = [(name, value.strip(" \t")) for name, _, value in pairs]
        # A request for a proxy names the whole address.
        url = self._origin + target if target.startswith("/") else target
        return exchange.Request(method, url, headers, b"")

    def _read_chunks(self) -> None:
        while (end := self._unread.find(b"\r\n")) >= 0:
            start, size = end + 2, int(self._unread[:end].partition(b";")[0], 16)
            if len(self._unread) < start + size + 2:
                return
            self._body += self._unread[start : start + size]
            del self._unread[: start + size + 2]
            if size == 0:
                self.is_complete = True
                return


class Outgoing:
    """The bytes of an answer: ``head``, each piece of the body in a ``frame``, and ``end``."""

    def __init__(self, request: exchange.Request, answer: exchange.Answer) -> None:
        has_body = request.method != "HEAD" and answer.status not in (204, 304)
        self._is_chunked = answer.rest is not None
        dropped = _HOP_BY_HOP | ({"content-length"} if has_body else set())
        headers = [pair for pair in answer.headers if pair[0].lower() not in dropped]
        if self._is_chunked:
            headers.append(("transfer-encoding", "chunked"))
        elif has_body:
            headers.append(("content-length", str(len(answer.first))))
        # So no client tests whether an idle connection is still open.
        headers.append(("connection", "close"))
        status = f"HTTP/1.1 {answer.status} {client.responses.get(answer.status, '')}"
        lines = [status, *(f"{name}: {value}" for name, value in headers), "", ""]
        self.head = header.data("\r\n".join(lines))
        self.end = _LAST_CHUNK if self._is_chunked else b""

    def frame(self, piece: bytes) -> bytes:
        """Returns the bytes for a piece of the body."""
        return b"%x\r\n%b\r\n" % (len(piece), piece) if self._is_chunked and piece else piece
