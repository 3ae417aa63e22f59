"""HTTP clients connect to the addresses in ``connect``, and use the guest's adapters for all others."""

import functools
import os
from collections.abc import Callable
from typing import Any

from manes._program import keys
from manes._program.clients import for_aiohttp, for_http_client, for_httpx, for_urllib3
from manes._program.hooks import after_import

_DIRECT = set(os.environ.get("MANES_CONNECT", "").lower().split(","))


def install() -> None:
    """Adapts each client when it is imported. requests and urllib are built on these."""
    after_import("aiohttp", _adapt_aiohttp)
    after_import("botocore.session", keys.adapt_botocore)
    after_import(
        "http.client", lambda client: _adapt(client, lambda: for_http_client.adapt(client))
    )
    after_import("httpx", _adapt_httpx)
    after_import("httpx2", _adapt_httpx)
    after_import("urllib3", lambda top: _adapt(top.connection, lambda: for_urllib3.adapt(top)))


def _either(direct: Any, relayed: Any) -> Any:
    """Returns a method of a connection, or one whose first argument is a request."""

    @functools.wraps(direct)
    def method(owner: Any, *given: Any, **named: Any) -> Any:
        target = given[0].url if given else owner
        port = target.port or (443 if target.scheme == "https" else 80)
        is_direct = {f"{target.host}:{port}".lower(), f"[{target.host}]:{port}"} & _DIRECT
        return (direct if is_direct else relayed)(owner, *given, **named)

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


def _adapt_httpx(httpx: Any) -> None:
    handle, handle_async = for_httpx.handlers(httpx)
    plain, awaiting = httpx.HTTPTransport, httpx.AsyncHTTPTransport
    plain.handle_request = _either(plain.handle_request, handle)
    awaiting.handle_async_request = _either(awaiting.handle_async_request, handle_async)
