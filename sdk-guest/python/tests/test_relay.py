"""Requests in the format of a provider, from the SDK and from programs, with a simulated host."""

import asyncio
import base64
import enum
import json
import os
import struct
import sys
import zlib
from collections import namedtuple
from types import SimpleNamespace

import pytest
from manes import Denied, OverBudget, _host, _started, relay
from manes._call import Err
from manes._component.loop import Loop
from manes._program import activation, exchange, keys, routes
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
    monkeypatch.setattr(routes, "_used", {})
    host.warnings = []
    monkeypatch.setattr(activation, "warn_once", host.warnings.append)
    routes._model_names.cache_clear()
    return host


def name_models(**names):
    _host.settings["manes.models"] = json.dumps({"*": "default", "default": "default", **names})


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


GEMINI = "https://a.invalid/v1beta/models"
EMBEDDINGS = "https://a.invalid/v1/embeddings"
PLACEHOLDER = [("Authorization", f"Bearer {keys.PLACEHOLDER}")]


@pytest.mark.parametrize(
    ("url", "marks"),
    [
        (f"{GEMINI}/mini:generateContent", {"$format": "gemini"}),
        (f"{GEMINI}/mini:streamGenerateContent?alt=sse", {"$format": "gemini", "stream": True}),
        (f"{GEMINI}/mini:batchEmbedContents", {"$format": "gemini-embeddings"}),
        ("https://a.invalid/model/%6Dini/converse", {"$format": "converse"}),
        ("https://a.invalid/openai/deployments/mini/embeddings", {"$format": "embeddings"}),
    ],
)
def test_a_body_names_a_further_format(host, url, marks):
    assert post(url, PLACEHOLDER, n=10**30).status == 200
    assert host.requests == [("cheap", Host.Format.CHAT, "", json.dumps({**marks, "n": 10**30}))]


def frames(data):
    while data:
        size, headers = struct.unpack_from(">II", data)
        for end in (8, size - 4):
            assert struct.unpack_from(">I", data, end) == (zlib.crc32(data[:end]),)
        yield data[12 : 12 + headers], json.loads(data[12 + headers : size - 4])
        data = data[size:]


def test_the_streams_of_bedrock_have_its_frames(host):
    host.pieces, host.end = (
        ['event: a\ndata: {"é": 1}\n\n'],
        "event: bc\ndata: 2\n\nevent: d\ndata: 3\n\n",
    )
    got = list(frames(b"".join(post("https://a.invalid/model/m/converse-stream"))))
    assert [data for _, data in got] == [{"é": 1}, 2, 3]
    assert got[1][0].startswith(b"\x0b:event-type\x07\x00\x02bc")
    url = "https://a.invalid/model/m/invoke-with-response-stream"
    got = frames(b"".join(post(url, anthropic_version="1", anthropic_beta=["x", "y"])))
    assert [json.loads(base64.b64decode(data["bytes"])) for _, data in got] == [{"é": 1}, 2, 3]
    assert host.requests[1] == ("other", Host.Format.MESSAGES, "x,y", '{"stream": true}')


def test_invoke_model_has_its_tokens_in_headers(host):
    host.end = '{"usage": {"input_tokens": 7, "output_tokens": 2}}'
    answer = post("https://a.invalid/model/m/invoke", anthropic_version="1")
    assert dict(answer.headers)["x-amzn-bedrock-input-token-count"] == "7"


def test_embeddings_never_fall_back_to_a_model_for_conversations(host):
    answer = post(EMBEDDINGS, PLACEHOLDER, model="small", input="a")
    assert (answer.status, host.requests) == (403, [])
    assert 'uses = "openai/small"' in json.loads(answer.first)["error"]["message"]


def test_tokens_become_texts_for_the_model_of_embeddings(host, monkeypatch):
    name_models(embeddings="vectors")
    encodings = {"cl100k_base": SimpleNamespace(decode=lambda tokens: bytes(tokens).decode())}
    monkeypatch.setitem(sys.modules, "tiktoken", SimpleNamespace(get_encoding=encodings.get))
    post(EMBEDDINGS, model="small", input=[[97, 98], [99]])
    assert (host.requests[0].model, json.loads(host.requests[0].body)["input"]) == (
        "vectors",
        ["ab", "c"],
    )


def test_a_granted_credential_keeps_a_request_plain_unless_the_manifest_names_its_model(
    host, monkeypatch
):
    monkeypatch.setenv("GEMINI_API_KEY", "granted")
    host.end = failure("Denied")
    for key in ("secret:google", "granted"):
        with pytest.raises(Denied):
            post(f"{GEMINI}/large:generateContent", [("x-goog-api-key", key)])
    answer = post(f"{GEMINI}/mini:generateContent", [("x-goog-api-key", "granted")])
    assert [request[0] for request in host.requests] == ["POST", "POST", "cheap"]
    assert json.loads(answer.first)["error"]["code"] == 403


def test_a_placeholder_reaches_no_server(host):
    for answer in (
        post("https://a.invalid/v1/audio/speech", PLACEHOLDER),
        post(f"http://a.invalid/search?key={keys.PLACEHOLDER}"),
        post("http://a.invalid/search", api_key=keys.PLACEHOLDER),
    ):
        assert answer.status == 403
    assert not host.requests
    assert 'to = ["https://a.invalid/"] and header = "authorization"' in host.warnings[0]
    assert 'query = "key"' in host.warnings[1]
    assert "`field`" in host.warnings[2]
    host.end = SimpleNamespace(status=200, headers=[], body=b"")
    post("http://a.invalid/v1/audio/speech", PLACEHOLDER)
    assert host.requests == [("POST", "http://a.invalid/v1/audio/speech", [], b"{}")]


def test_a_placeholder_hides_no_granted_key(monkeypatch):
    monkeypatch.setattr(os, "environ", {})
    keys.fill()
    assert os.environ["GOOGLE_API_KEY"] == keys.PLACEHOLDER
    os.environ["GEMINI_API_KEY"] = "secret:google"
    keys.fill()
    assert "GOOGLE_API_KEY" not in os.environ


def test_tokens_are_counted_without_a_call(host):
    answer = post(
        "https://a.invalid/v1/responses/input_tokens",
        PLACEHOLDER,
        input="word " * 800,
        picture="A" * 10**6,
    )
    assert 2600 < json.loads(answer.first)["input_tokens"] < 2650
    assert json.loads(post(f"{GEMINI}/m:countTokens", text="four").first) == {"totalTokens": 4}
    assert not host.requests


def test_one_warning_says_that_the_fallback_has_made_one_model_of_several(host):
    name_models(large="default", mini="cheap")
    for name in ("large", "mini", "default", "large"):
        post(CHAT, model=name)
    assert not host.warnings
    for name in ("tiny", "huge"):
        post(CHAT, model=name)
    assert len(host.warnings) == 1 and 'model_names = { "tiny" = "default" }' in host.warnings[0]


def test_a_star_in_the_manifest_makes_one_model_on_purpose(host):
    for name in ("large", "tiny"):
        post(CHAT, model=name)
    assert not host.warnings
