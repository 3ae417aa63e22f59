"""A request is read and written as if there had been none before it."""

import json
from datetime import date

import pytest
from manes._program import bodies


def encode(body):
    return json.dumps(body, ensure_ascii=False, separators=(",", ":"), default=str).encode()


def test_each_change_of_a_history_is_written():
    write, first = bodies.Writer(encode), {}
    values = [1, True, 1.0, 0.0, -0.0, "é", {"a": 1, "b": 1}, {"b": 1, "a": 1}, date(2026, 1, 2)]
    for name in ("messages", "input"):
        for history in ([first], [first, {}], [first], [], [{}, first], "text"):
            for others in ({"model": "m"}, {"metadata": {name: []}}):
                for first["content"] in values:
                    body = {**others, name: history, "stream": True}
                    assert write(body) == write(body) == encode(body)
    assert write([1]) == b"[1]"


def test_earlier_messages_are_neither_encoded_nor_parsed_again(monkeypatch):
    seen, decode = [], bodies._DECODER.raw_decode
    monkeypatch.setattr(bodies._DECODER, "raw_decode", lambda text: seen.append(text) or decode(text))
    write, reader = bodies.Writer(lambda body: seen.append(body) or encode(body)), bodies.Reader()
    for count in range(4):
        body = {"messages": [{"content": "first"}] + [{"content": "é"}] * count, "model": f"é{count}"}
        assert write(body) == encode(body)
        assert reader.without_history(encode(body)) == body | {"messages": []}
    assert str(seen).count("first") == 2


@pytest.mark.parametrize("history", [[], [1], [{"model": 'é"input":['}]])
def test_a_damaged_body_is_judged_like_any_other(history):
    def fields(read, content):
        try:
            body = read(content)
        except ValueError:
            return None
        return body.get("model"), body.get("stream")

    reader = bodies.Reader()
    whole = encode({"stream": True, "messages": [*history, {}], "model": "m"})
    for at in range(len(whole)):
        for byte in b'"\\,]} 1\xff':
            for rest in (whole[at:], whole[at + 1 :]):
                reader.without_history(encode({"messages": history}))
                content = whole[:at] + bytes([byte]) + rest
                assert fields(reader.without_history, content) == fields(json.loads, content)
