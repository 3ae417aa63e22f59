"""The shortcut in LangGraph's serializer changes no checkpoint. These tests are skipped without LangGraph."""

import collections
import dataclasses
import enum
import uuid
from datetime import date
from types import SimpleNamespace

import pytest
from manes._program.patches import for_langgraph

module = pytest.importorskip("langgraph.checkpoint.serde.jsonplus")
messages = pytest.importorskip("langchain_core.messages")
pydantic = pytest.importorskip("pydantic")
dump = module.JsonPlusSerializer().dumps_typed


@pytest.fixture(autouse=True)
def slow(monkeypatch):
    """The values that reach the library's own function."""
    seen, real = [], module._msgpack_default
    monkeypatch.setattr(module, "_msgpack_default", lambda value: seen.append(value) or real(value))
    return seen


class Hiding(messages.HumanMessage):
    secret: str | None = pydantic.Field(None, exclude=True)


def states():
    call = messages.AIMessage("", tool_calls=[{"id": "a", "name": "look", "args": {}}])
    result = messages.ToolMessage("é", tool_call_id="a")
    history = [messages.SystemMessage("a"), messages.HumanMessage([{"type": "text", "text": "a"}]), call, result]
    unusual = [Hiding("a", secret="b"), messages.AIMessage("a", other=1), messages.AIMessageChunk("a")]
    for message in history + unusual:
        message.id = "a"
    yield history
    values = [1, True, 1.0, b"a", (1,), {1}, {1: 2}, date(2026, 1, 2), uuid.UUID(int=1), unusual[0], "\ud800"]
    values += [collections.OrderedDict(a=1), collections.namedtuple("Pair", "a b")(1, 2), bytearray(1), 2**70]
    values += [enum.StrEnum("Word", "a").a, enum.Enum("Kind", "a").a, dataclasses.make_dataclass("Box", "a")(1)]
    for value in values:
        call.tool_calls[0]["args"]["n"] = call.tool_calls[0]["other"] = result.artifact = value
        yield history
    yield unusual


def outcome(state):
    try:
        return dump(state)
    except (TypeError, OverflowError) as error:
        return str(error)


def test_checkpoints_keep_their_bytes_when_messages_change_in_place():
    expected = list(map(outcome, states()))
    for_langgraph._adapt(module)
    assert list(map(outcome, states())) == expected


@pytest.mark.skipif(not hasattr(module, "ormsgpack"), reason="this release keeps its own code")
def test_plain_messages_are_not_dumped_unless_the_program_replaces_the_dump(slow, monkeypatch):
    for_langgraph._adapt(module)
    slow.clear()
    assert dump(next(states())) and not slow
    monkeypatch.setattr(messages.AIMessage, "model_dump", lambda self: {"content": "replaced"})
    assert b"replaced" in dump(next(states()))[1]


def test_a_release_that_differs_keeps_its_own_code():
    class Shortening(messages.HumanMessage):
        @pydantic.field_serializer("content")
        def shorten(self, content):
            return content[:1000]

    assert not any(map(for_langgraph._dumps_its_fields, (Hiding, Shortening)))
    for_langgraph._adapt(SimpleNamespace())
    for_langgraph._adapt(release := SimpleNamespace(**vars(module) | {"_msgpack_default": lambda value: "other"}))
    assert release._msgpack_default(messages.HumanMessage("a")) == "other"
