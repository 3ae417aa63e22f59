"""HTTP requests.

The line ``http = ["GET api.example.com/v1/"]`` in the agent's section grants requests::

    from manes import http

    rate = http.get("https://api.example.com/v1/rate").json()["rate"]
"""

import json
from dataclasses import dataclass, field
from typing import Any

from manes import _data, _started
from manes._call import call, interface

_client = interface("manes_http_client_0_1_0")


@dataclass(frozen=True)
class Request:
    """A request."""

    method: str
    url: str
    headers: dict[str, str] = field(default_factory=dict)
    body: bytes = b""


@dataclass(frozen=True)
class Response:
    """The answer of a server. Its status can be an error such as 404."""

    status: int
    #: The names have only lowercase letters.
    headers: dict[str, str] = field(default_factory=dict)
    body: bytes = b""

    def text(self) -> str:
        """Returns the body as text."""
        return self.body.decode()

    def json(self) -> Any:
        """Returns the body as a JSON value."""
        return json.loads(self.body)


def send(request: Request) -> Response:
    """Sends a request and waits for the whole answer.

    Raises Denied, Invalid or Unavailable.
    """
    headers = list(request.headers.items())
    wit_request = _client.Request(request.method, request.url, headers, request.body)
    response = call(_client.send, wit_request)
    return Response(response.status, dict(response.headers), response.body)


def get(url: str, headers: dict[str, str] | None = None) -> Response:
    """Sends a GET request. See ``send``."""
    return send(Request("GET", url, headers or {}))


def post(url: str, data: Any, headers: dict[str, str] | None = None) -> Response:
    """Sends a POST request with JSON data. See ``send``."""
    return send(_post(url, data, headers))


async def send_async(request: Request) -> Response:
    """Like ``send``, but other tasks run in the meantime."""
    host = _started.http_calls
    if host is None:
        return send(request)
    headers = list(request.headers.items())
    wit_request = host.Request(request.method, request.url, headers, request.body)
    response = await _started.result(host, wit_request)
    return Response(response.status, dict(response.headers), response.body)


async def get_async(url: str, headers: dict[str, str] | None = None) -> Response:
    """Like ``get``, but other tasks run in the meantime."""
    return await send_async(Request("GET", url, headers or {}))


async def post_async(url: str, data: Any, headers: dict[str, str] | None = None) -> Response:
    """Like ``post``, but other tasks run in the meantime."""
    return await send_async(_post(url, data, headers))


def _post(url: str, data: Any, headers: dict[str, str] | None) -> Request:
    headers = {"content-type": "application/json", **(headers or {})}
    return Request("POST", url, headers, _data.write(data).encode())
