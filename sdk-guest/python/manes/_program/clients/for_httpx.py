"""The transports of httpx, and of its fork httpx2."""

from collections.abc import AsyncIterator, Iterator
from contextlib import contextmanager
from typing import Any

from manes._program import exchange
from manes._program.clients import header
from manes._program.hooks import replace


def handlers(httpx: Any) -> tuple[Any, Any]:
    """Returns the methods of the two transports that call the host."""
    body = type("Body", (_Body, httpx.SyncByteStream, httpx.AsyncByteStream), {})

    def response(answer: exchange.Answer) -> Any:
        headers = [(name, header.data(value)) for name, value in answer.headers]
        return httpx.Response(answer.status, headers=headers, stream=body(httpx, answer))

    def handle(transport: object, request: Any) -> Any:
        with _raising(httpx, httpx.ConnectError):
            return response(exchange.send(_request(request, request.read())))

    async def handle_async(transport: object, request: Any) -> Any:
        with _raising(httpx, httpx.ConnectError):
            return response(await exchange.send_async(_request(request, await request.aread())))

    return handle, handle_async


def adapt(httpx: Any) -> None:
    """Makes the default transports call the host."""
    handle, handle_async = handlers(httpx)
    replace(httpx.HTTPTransport, __init__=_without_pool, handle_request=handle)
    replace(httpx.AsyncHTTPTransport, __init__=_without_pool, handle_async_request=handle_async)
    # The methods of the base classes need no pool.
    for name in ("__enter__", "__exit__", "close"):
        delattr(httpx.HTTPTransport, name)
    for name in ("__aenter__", "__aexit__", "aclose"):
        delattr(httpx.AsyncHTTPTransport, name)


def _without_pool(*arguments: object, **options: object) -> None:
    """The settings of a transport are about connections, which are the host's."""


def _request(request: Any, body: bytes) -> exchange.Request:
    url = str(request.url.copy_with(userinfo=b"") if request.url.userinfo else request.url)
    timeout = request.extensions.get("timeout", {}).get("read")
    headers = [(name.decode().lower(), header.text(value)) for name, value in request.headers.raw]
    return exchange.Request(request.method, url, headers, body, timeout)


@contextmanager
def _raising(httpx: Any, kind: type[Exception]) -> Iterator[None]:
    try:
        yield
    except TimeoutError as error:
        raise httpx.ReadTimeout("timed out") from error
    except exchange.FAILURES as error:
        raise kind(str(error)) from error


class _Body:
    def __init__(self, httpx: Any, answer: exchange.Answer) -> None:
        self._httpx = httpx
        self._answer = answer

    def __iter__(self) -> Iterator[bytes]:
        with _raising(self._httpx, self._httpx.ReadError):
            yield from self._answer

    async def __aiter__(self) -> AsyncIterator[bytes]:
        with _raising(self._httpx, self._httpx.ReadError):
            async for piece in self._answer:
                yield piece

    def close(self) -> None:
        self._answer.close()

    async def aclose(self) -> None:
        self._answer.close()
