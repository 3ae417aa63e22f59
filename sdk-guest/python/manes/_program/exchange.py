"""Turns the HTTP requests of a program into calls of the host: of a model, or of plain HTTP."""

import asyncio
import json
import math
from collections.abc import AsyncIterator, Callable, Iterator
from dataclasses import dataclass
from typing import Any

from manes import _started
from manes._call import call
from manes._failure import Denied, Invalid, Malformed, OverBudget, Unavailable
from manes._program import activation, bedrock, keys, routes
from manes._program.own import dispatched
from manes._relayed import Call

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

#: Headers that show a client of a provider.
_OF_PROVIDERS = ("x-goog-api-client", "x-stainless-lang")
#: The host sets these headers. It could not search a compressed answer for secrets.
_OF_THE_HOST = {"accept-encoding", "connection", "content-length", "host", "transfer-encoding"}


@dataclass(frozen=True)
class Request:
    """A request of any client."""

    method: str
    url: str
    headers: list[tuple[str, str]]
    body: bytes
    #: Seconds that the server may be silent. They do not apply to a model, whose limit is in the manifest.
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
    rest: Call | dispatched.Judged | None = None
    encode: Callable[[str], bytes] = str.encode

    def __iter__(self) -> Iterator[bytes]:
        yield self.first
        while self.rest and self.rest.is_open:
            yield self.encode(self.rest.read())

    async def __aiter__(self) -> AsyncIterator[bytes]:
        yield self.first
        while self.rest and self.rest.is_open:
            yield self.encode(await self.rest.read_async())

    def json(self) -> Any:
        """Returns the body of a model's answer, or raises the error of the host that it stands for."""
        body = json.loads(b"".join(self))
        for kind, (status, _) in _ERRORS.items():
            if self.status == status:
                raise kind(body["message"])
        return body

    def close(self) -> None:
        """Gives up the rest of the body."""
        if self.rest:
            self.rest.close()


def send(request: Request) -> Answer:
    """Sends a request, and waits for the first piece of the answer."""
    route = _route(request)
    try:
        if route:
            relayed = _start(route)
            return _of_model(route, relayed, relayed.read())
        if answer := _own_answer(request):
            return answer
        call_id = _started.start(_started.http_calls, _plain(request))
        seconds = request.timeout
        while seconds is not None and not _wait(call_id, seconds):
            seconds = _patience(request, call_id)
        return _of_server(call(_started.http_calls.finish, call_id))
    except FAILURES as error:
        return _refusal(error, request, route)


async def send_async(request: Request) -> Answer:
    """Like ``send``, but other tasks run in the meantime."""
    route = _route(request)
    try:
        if route:
            relayed = _start(route)
            return _of_model(route, relayed, await relayed.read_async())
        if answer := _own_answer(request):
            return answer
        return _of_server(await _result(request))
    except FAILURES as error:
        return _refusal(error, request, route)


async def _result(request: Request) -> Any:
    call_id, seconds = _started.start(_started.http_calls, _plain(request)), request.timeout
    while True:
        try:
            async with asyncio.timeout(seconds):
                await _started.ready(call_id)
        except TimeoutError:
            seconds = _patience(request, call_id)
        except asyncio.CancelledError:
            _give_up(call_id)
            raise
        else:
            return call(_started.http_calls.finish, call_id)


def _route(request: Request) -> routes.Route | None:
    """Notes a request, and returns its route if it is for a model of the host."""
    activation.has_acted = True
    if request.method != "POST":
        return None
    route = routes.find(request.url, request.body, request.header("anthropic-beta"))
    if not route or (route.may_be_plain and keys.has_granted_key(request.headers)):
        return None
    if route.model is None:
        activation.warn_once(routes.advice_on_embeddings(route))
        return None
    return route


def _start(route: routes.Route) -> Call | dispatched.Judged:
    model = route.model or ""
    routes.note_use(route, model)

    def start(body: str) -> Call:
        return Call(route.format, body, model, route.betas, route.is_streamed)

    return dispatched.Judged(route, start) if dispatched.is_judged(route) else start(route.body)


def _own_answer(request: Request) -> Answer | None:
    """Answers a plain request that must not leave the sandbox."""
    count = request.method == "POST" and routes.count(request.url, request.body)
    if count and not keys.has_granted_key(request.headers):
        return Answer(200, [("content-type", "application/json")], json.dumps(count).encode())
    if why := dispatched.objection(request.url, request.body):
        activation.warn_once(why)
        return _error_answer(Denied(why), request)
    texts = [request.url, *(value for _, value in _sent_headers(request))]
    if (
        not any(keys.PLACEHOLDER in text for text in texts)
        and keys.PLACEHOLDER.encode() not in request.body
    ):
        return None
    route = routes.find(request.url, request.body, "")
    if route and route.is_for_embeddings:
        advice = routes.advice_on_embeddings(route)
    else:
        advice = keys.advice(request.method, request.url, request.headers)
    # A framework would show the error only to the model.
    activation.warn_once(advice)
    return _error_answer(Denied(advice), request)


def _sent_headers(request: Request) -> list[tuple[str, str]]:
    # No provider has an address without TLS, and a local server answers without a key.
    needs_key = not request.url.startswith("http:")
    headers = [(name, value) for name, value in request.headers if name.lower() not in _OF_THE_HOST]
    return [(name, value) for name, value in headers if needs_key or keys.PLACEHOLDER not in value]


def _plain(request: Request) -> Any:
    url = request.url.partition("#")[0]
    return _started.http_calls.Request(request.method, url, _sent_headers(request), request.body)


def _wait(call_id: int, seconds: float) -> bool:
    """Returns whether a call ends in time. The end of another call restarts the time, which saves clock readings."""
    while (ended := _started.calls.next(math.ceil(min(max(seconds, 0), 1e9) * 1000))) != call_id:
        if ended is None:
            return False
        _started.report(ended)
    return True


def _silence(url: str) -> float | None:
    """Returns the seconds since the last data of an answer that is arriving. Only a native program can learn them."""
    return None


def _patience(request: Request, call_id: int) -> float:
    """Returns the further seconds for a request whose time is up, or gives it up."""
    silence = _silence(request.url.partition("#")[0])
    if silence is not None and request.timeout is not None and silence < request.timeout:
        return request.timeout - silence
    _give_up(call_id)
    raise TimeoutError("timed out")


def _give_up(call_id: int) -> None:
    _started.reported.discard(call_id)
    _started.calls.cancel(call_id)


def _of_model(route: routes.Route, relayed: Call | dispatched.Judged, first: str) -> Answer:
    headers = [("content-type", route.content_type)]
    if route.kind == "invoke" and not route.is_streamed:
        headers += bedrock.usage(first)
    return Answer(200, headers, route.encode(first), relayed, route.encode)


def _of_server(response: Any) -> Answer:
    # The host has already joined the chunks.
    headers = [(name, value) for name, value in response.headers if name != "transfer-encoding"]
    return Answer(response.status, headers, response.body)


def _refusal(error: Exception, request: Request, route: routes.Route | None) -> Answer:
    """Returns an error as a provider would, or raises it if the request is for another server."""
    # The SDKs of providers would repeat a denied request, and then report only "Connection error".
    if not route and not (isinstance(error, Denied) and any(map(request.header, _OF_PROVIDERS))):
        raise error
    return _error_answer(error, request)


def _error_answer(error: Exception, request: Request) -> Answer:
    """Returns an error in a form that the clients of all providers can read."""
    status, case = _ERRORS[type(error)]
    details = {"type": case, "code": case, "message": str(error)}
    body = {"type": "error", "error": details, "message": str(error)}
    if request.header("x-goog-api-key"):
        body["error"] = {**details, "code": status, "status": case}
    headers = {"content-type": "application/json", "x-should-retry": "false"}
    headers |= {ERROR_HEADER: case, "x-amzn-errortype": bedrock.ERRORS[status]}
    return Answer(status, list(headers.items()), json.dumps(body).encode())
