"""Requests in the format of a provider, from the SDK and from programs, with a simulated host."""

import asyncio
import enum
import json
from collections import namedtuple
from types import SimpleNamespace

import pytest
from manes import Denied, OverBudget, _host, _started, relay
from manes._call import Err
from manes._component.loop import Loop
from manes._program import exchange
from manes._program.clients import wire

EVENTS = ['event: a\r\ndata: {"n": 1}\r\n\r\n: ping\n\n', 'data: {"n":\ndata: 2}\n\n']
CHAT = "https://models.invalid/v1/chat/completions"


def failure(case):
    error = Err()
    error.value = type(f"Error_{case}", (), {"value": "the reason"})()
    return error


class Host:
    """Like the real one, it reports a call once for each read, and fails for an old id."""

    Format = enum.Enum("Format", "CHAT RESPONSES MESSAGES")
    Request = namedtuple("Request", "model format betas body")

    def __init__(self):
        self.pieces, self.end = [], "{}"
        self.requests, self.open, self.due, self.cancelled = [], {}, [], []

    def start(self, request):
        self.requests.append(request)
        self.open[len(self.requests)] = list(self.pieces)
        self.due.append(len(self.requests))
        return len(self.requests)

    def next(self, within):
        return self.due.pop(0) if self.due else None

    def read(self, call):
        if not self.open[call]:
            return None
        self.due.append(call)
        return self.open[call].pop(0)

    def finish(self, call):
        del self.open[call]
        if isinstance(self.end, Exception):
            raise self.end
        return self.end

    def cancel(self, call):
        del self.open[call]
        self.cancelled.append(call)


@pytest.fixture
def host(monkeypatch):
    host = Host()
    http = SimpleNamespace(Request=lambda *fields: fields, start=host.start, finish=host.finish)
    for name, value in dict(calls=host, relay_calls=host, http_calls=http, reported=set()).items():
        monkeypatch.setattr(_started, name, value)
    monkeypatch.setattr(_host, "settings", {"manes.models": '{"mini": "cheap", "*": "other"}'})
    exchange._model_names.cache_clear()
    return host


def run(coroutine):
    with asyncio.Runner(loop_factory=Loop) as runner:
        return runner.run(coroutine)


def post(url, headers=(), **body):
    return exchange.send(exchange.Request("POST", url, list(headers), json.dumps(body).encode()))


def test_a_request_and_its_answer_are_json(host):
    host.end = '{"id": "a"}'
    assert relay.send("messages", {"top_k": 3}, "cheap") == {"id": "a"}
    assert host.requests == [("cheap", Host.Format.MESSAGES, "", '{"top_k":3}')]
    host.end = failure("Budget")
    with pytest.raises(OverBudget, match="the reason"):
        run(relay.send_async("chat", {}))


def test_wrong_use_sends_nothing(host):
    with pytest.raises(ValueError, match="format must be"):
        relay.send("gemini", {})
    with pytest.raises(ValueError, match="relay.stream"):
        relay.send("chat", {"stream": True})
    assert not host.requests


def test_a_slow_reader_misses_no_piece(host):
    host.pieces, host.end = EVENTS, 'data: {"n": 3}\n\ndata: [DONE]\n\n'

    async def read():
        events = relay.stream_async("chat", {})
        return [await asyncio.sleep(1, event["n"]) async for event in events]

    assert run(read()) == [1, 2, 3]
    assert not host.open and not host.cancelled


def test_a_closed_stream_and_a_cancelled_task_cancel_their_calls(host):
    host.pieces = EVENTS
    events = relay.stream("chat", {})
    assert next(events) == {"n": 1}
    events.close()
    host.next = lambda within: None
    with pytest.raises(TimeoutError):
        run(asyncio.wait_for(relay.send_async("chat", {}), 1))
    assert host.cancelled == [1, 2]


@pytest.mark.parametrize(
    ("path", "name", "model", "format"),
    [
        ("/v1/chat/completions", "mini", "cheap", "CHAT"),
        ("/api/responses", "large", "other", "RESPONSES"),
        ("/v1/messages?beta=true", "large", "other", "MESSAGES"),
        ("/openai/deployments/mini/chat/completions", None, "cheap", "CHAT"),
    ],
)
def test_a_request_for_a_model_is_relayed(host, path, name, model, format):
    assert post(f"https://a.invalid{path}", [("Anthropic-Beta", "b")], model=name).status == 200
    assert host.requests == [(model, Host.Format[format], "b", json.dumps({"model": name}))]


def test_a_request_without_a_model_is_plain_http(host):
    host.end = failure("Denied")
    with pytest.raises(Denied, match="the reason"):
        post("https://a.invalid/survey/responses#top", [("Host", "a"), ("X", "1")])
    assert host.requests == [("POST", "https://a.invalid/survey/responses", [("X", "1")], b"{}")]
    assert post("https://a.invalid/v1/embeddings", [("X-Stainless-Lang", "python")]).status == 403


def test_a_timeout_applies_to_plain_http_alone(host):
    host.next = lambda within: None
    assert wire.send("POST", CHAT, {}, '{"model": "a"}', 1).read() == b"{}"
    with pytest.raises(TimeoutError):
        wire.send("GET", CHAT, {}, None, 1)
    assert host.cancelled == [2]


@pytest.mark.parametrize(
    ("case", "status"),
    dict(Invalid=400, Budget=402, Denied=403, Malformed=502, Unavailable=503).items(),
)
def test_an_early_error_of_a_stream_is_a_status(host, case, status):
    host.end = failure(case)
    answer = post(CHAT, model="a", stream=True)
    assert (answer.status, dict(answer.headers)["x-should-retry"]) == (status, "false")
    assert json.loads(b"".join(answer))["error"]["code"] == case.lower()


def test_a_late_error_breaks_the_body(host):
    host.pieces, host.end = EVENTS, failure("Unavailable")
    response = wire.Response(post(CHAT, model="a", stream=True))
    assert response.read(1000) == EVENTS[0].encode()
    with pytest.raises(ConnectionError, match="the reason"):
        response.read()
