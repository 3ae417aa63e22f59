"""HTTP clients connect to the addresses in ``connect``, and use the guest's adapters for all others.

Native programs use this module too.
"""

import functools
import os
from collections.abc import Callable
from typing import Any

from manes._program import exchange
from manes._program.clients import for_aiohttp, for_http_client, for_httpx, for_urllib3
from manes._program.hooks import after_import


def is_granted(host: str, port: object) -> bool:
    """Returns whether ``connect`` has an address."""
    granted = os.environ.get("MANES_CONNECT", "").lower().split(",")
    return f"{host}:{port}".lower() in granted or f"[{host}]:{port}" in granted


_is_direct: Callable[[str, int], bool] = is_granted


def install(is_direct: Callable[[str, int], bool] = is_granted) -> None:
    """Adapts each client when it is imported. requests and urllib are built on these."""
    global _is_direct
    _is_direct = is_direct
    after_import("aiohttp", _adapt_aiohttp)
    after_import(
        "http.client", lambda client: _adapt(client, lambda: for_http_client.adapt(client))
    )
    after_import("httpx", _adapt_httpx)
    after_import("httpx2", _adapt_httpx)
    after_import("requests", _adapt_requests)
    after_import("urllib3", lambda top: _adapt(top.connection, lambda: for_urllib3.adapt(top)))


def _either(direct: Any, relayed: Any) -> Any:
    """Returns a method of a connection, or one whose first argument is a request."""

    @functools.wraps(direct)
    def method(owner: Any, *given: Any, **named: Any) -> Any:
        request = given[0] if given else named.get("request")
        target = owner if request is None else request.url
        port = target.port or (443 if target.scheme == "https" else 80)
        return (direct if _is_direct(target.host, port) else relayed)(owner, *given, **named)

    return method


def _adapt(module: Any, adapt: Callable[[], None]) -> None:
    direct = {kind: kind.connect for kind in (module.HTTPConnection, module.HTTPSConnection)}
    adapt()
    for kind, connect in direct.items():
        kind.connect = _either(connect, kind.connect)


def _adapt_aiohttp(aiohttp: Any) -> None:
    connector = aiohttp.TCPConnector
    direct = connector._create_connection
    for_aiohttp.adapt(aiohttp)
    connector._create_connection = _either(direct, connector._create_connection)


def _adapt_requests(requests: Any) -> None:
    """A program expects the errors of requests, which passes on those of urllib3 that it does not know."""
    real = requests.adapters.HTTPAdapter.send

    @functools.wraps(real)
    def send(adapter: object, request: object, *given: Any, **named: Any) -> Any:
        try:
            return real(adapter, request, *given, **named)
        except Exception as error:
            if isinstance(error.__cause__, exchange.FAILURES):
                raise requests.ConnectionError(str(error), request=request) from error
            raise

    requests.adapters.HTTPAdapter.send = send


def _adapt_httpx(httpx: Any) -> None:
    handle, handle_async = for_httpx.handlers(httpx)
    plain, awaiting = httpx.HTTPTransport, httpx.AsyncHTTPTransport
    plain.handle_request = _either(plain.handle_request, handle)
    awaiting.handle_async_request = _either(awaiting.handle_async_request, handle_async)
    _delay_pool(plain, "__enter__", "__exit__", "close")
    _delay_pool(awaiting, "__aenter__", "__aexit__", "aclose")


def _delay_pool(kind: Any, enter: str, leave: str, close: str) -> None:
    """A pool of connections loads all certificates, which is slow. Most transports never need theirs."""
    create, with_pool, without_pool = kind.__init__, getattr(kind, close), getattr(kind.__base__, close)

    def pool(transport: Any) -> Any:
        given, named = transport._options
        create(transport, *given, **named)
        return transport._pool

    kind.__init__ = functools.wraps(create)(lambda self, *given, **named: setattr(self, "_options", (given, named)))
    kind._pool = functools.cached_property(pool)
    kind._pool.__set_name__(kind, "_pool")
    setattr(kind, close, lambda self: (with_pool if "_pool" in vars(self) else without_pool)(self))
    # The methods of the base class only call `close`.
    delattr(kind, enter)
    delattr(kind, leave)
