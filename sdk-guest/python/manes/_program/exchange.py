"""Turns the HTTP requests of a program into calls of the host: of a model, or of plain HTTP."""

import asyncio
import functools
import json
import math
import re
from collections.abc import AsyncIterator, Iterator
from dataclasses import dataclass
from typing import Any
from urllib.parse import unquote, urlsplit

from manes import _host, _started
from manes._call import call
from manes._failure import Denied, Invalid, Malformed, OverBudget, Unavailable
from manes._relayed import Call, Format

#: The header with the case of the host's error, in an answer that stands for such an error.
ERROR_HEADER = "manes-error"

_ERRORS: dict[type[Exception], tuple[int, str]] = {
    Invalid: (400, "invalid"),
    OverBudget: (402, "budget"),
    Denied: (403, "denied"),
    Malformed: (502, "malformed"),
    Unavailable: (503, "unavailable"),
}
#: What this module raises, besides TimeoutError. Clients raise their own errors from these.
FAILURES = tuple(_ERRORS)

_FORMATS: dict[str, Format] = {
    "/chat/completions": "chat",
    "/responses": "responses",
    "/v1/messages": "messages",
}
#: The host sets these headers. It could not search a compressed answer for secrets.
_OF_THE_HOST = {"accept-encoding", "connection", "content-length", "host", "transfer-encoding"}


@dataclass(frozen=True)
class Request:
    """A request of any client."""

    method: str
    url: str
    headers: list[tuple[str, str]]
    body: bytes
    #: Seconds for the whole answer. They do not apply to a model, whose limit is in the manifest.
    timeout: float | None = None

    def header(self, name: str) -> str:
        """Returns the values of a header with a lowercase name."""
        return ",".join(value for key, value in self.headers if key.lower() == name)


@dataclass(frozen=True)
class Answer:
    """An answer. Iterate over it for the pieces of its body."""

    status: int
    headers: list[tuple[str, str]]
    first: bytes
    rest: Call | None = None

    def __iter__(self) -> Iterator[bytes]:
        yield self.first
        while self.rest and self.rest.is_open:
            yield self.rest.read().encode()

    async def __aiter__(self) -> AsyncIterator[bytes]:
        yield self.first
        while self.rest and self.rest.is_open:
            yield (await self.rest.read_async()).encode()

    def close(self) -> None:
        """Gives up the rest of the body."""
        if self.rest:
            self.rest.close()


def send(request: Request) -> Answer:
    """Sends a request, and waits for the first piece of the answer."""
    relayed = _relay(request)
    try:
        if relayed:
            return _of_model(relayed, relayed.read())
        call_id = _started.http_calls.start(_plain(request))
        if request.timeout is not None:
            _wait(call_id, request.timeout)
        return _of_server(call(_started.http_calls.finish, call_id))
    except FAILURES as error:
        return _refusal(error, request, relayed)


async def send_async(request: Request) -> Answer:
    """Like ``send``, but other tasks run in the meantime."""
    relayed = _relay(request)
    try:
        if relayed:
            return _of_model(relayed, await relayed.read_async())
        async with asyncio.timeout(request.timeout):
            return _of_server(await _started.result(_started.http_calls, _plain(request)))
    except FAILURES as error:
        return _refusal(error, request, relayed)


def _relay(request: Request) -> Call | None:
    """Starts the request if it is one for a model."""
    path = urlsplit(request.url).path
    format = next((format for end, format in _FORMATS.items() if path.endswith(end)), None)
    if request.method != "POST" or format is None:
        return None
    try:
        text = request.body.decode()
        body = json.loads(text)
    except ValueError:
        return None
    if not isinstance(body, dict):
        return None
    deployment = re.search(r"/openai/deployments/([^/]+)/", path)
    name = unquote(deployment[1]) if deployment else body.get("model")
    if not isinstance(name, str):
        return None
    model = _model_names().get(name, _model_names().get("*", ""))
    return Call(format, text, model, request.header("anthropic-beta"), body.get("stream") is True)


@functools.cache
def _model_names() -> dict[str, str]:
    return dict(json.loads(_host.config("manes.models", "{}")))


def _plain(request: Request) -> Any:
    headers = [(name, value) for name, value in request.headers if name.lower() not in _OF_THE_HOST]
    url = request.url.partition("#")[0]
    return _started.http_calls.Request(request.method, url, headers, request.body)


def _wait(call_id: int, seconds: float) -> None:
    """Waits for a call. The end of another call restarts the time, which saves clock readings."""
    while (ended := _started.calls.next(math.ceil(min(max(seconds, 0), 1e9) * 1000))) != call_id:
        if ended is None:
            _started.calls.cancel(call_id)
            raise TimeoutError("timed out")
        _started.report(ended)


def _of_model(relayed: Call, first: str) -> Answer:
    kind = "text/event-stream; charset=utf-8" if relayed.is_streamed else "application/json"
    return Answer(200, [("content-type", kind)], first.encode(), relayed)


def _of_server(response: Any) -> Answer:
    # The host has already joined the chunks.
    headers = [(name, value) for name, value in response.headers if name != "transfer-encoding"]
    return Answer(response.status, headers, response.body)


def _refusal(error: Exception, request: Request, relayed: Call | None) -> Answer:
    """Returns an error as a provider would, or raises it if the request is for another server."""
    # The SDKs of providers would repeat a denied request, and then report only "Connection error".
    if not relayed and not (isinstance(error, Denied) and request.header("x-stainless-lang")):
        raise error
    status, case = _ERRORS[type(error)]
    body = {"type": "error", "error": {"type": case, "code": case, "message": str(error)}}
    headers = {"content-type": "application/json", "x-should-retry": "false", ERROR_HEADER: case}
    return Answer(status, list(headers.items()), json.dumps(body).encode())
