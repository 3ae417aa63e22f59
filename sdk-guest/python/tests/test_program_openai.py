"""The shortcut in OpenAI's client changes no request. These tests are skipped without that client."""

import asyncio
import json
from collections.abc import Iterable
from datetime import date
from types import SimpleNamespace
from typing import Annotated, Required, TypedDict

import pytest
from manes._program.patches import for_openai

module = pytest.importorskip("openai._utils._transform")


class Part(TypedDict, total=False):
    from_: Required[Annotated[str, module.PropertyInfo(alias="from")]]
    day: Annotated[date, module.PropertyInfo(format="iso8601")]


class Request(TypedDict):
    input: Iterable[Part]


def requests():
    from openai import NOT_GIVEN
    from openai.types.chat import ChatCompletionMessage, CompletionCreateParams
    from openai.types.chat.completion_create_params import CompletionCreateParamsBase
    from openai.types.responses import ResponseCreateParams

    plain = {"role": "user", "content": [{"type": "text", "text": "é", "extra": None}]}
    mixed = [plain, ChatCompletionMessage(role="assistant", content="a"), plain | {"name": NOT_GIVEN}, plain]
    yield {"model": "m", "messages": mixed, "n": NOT_GIVEN, "tools": [], "seed": 1}, CompletionCreateParams
    yield {"input": mixed, "tools": ({"type": "web_search"},)}, ResponseCreateParams
    yield {"seed": None, "messages": [plain], "n": NOT_GIVEN, "stop": ["a"], "other": {}}, CompletionCreateParamsBase
    yield {"messages": [plain], "stream_options": {"include_usage": NOT_GIVEN}}, CompletionCreateParamsBase
    yield {"input": "text"}, ResponseCreateParams
    yield {"input": [{"from_": "a"}, {"other": 1}, {"day": date(2026, 1, 2)}]}, Request


def test_requests_stay_the_same_and_plain_messages_are_not_compared(monkeypatch):
    expected = [json.dumps(module.maybe_transform(*each)) for each in requests()]
    compared, real = [], module.transform
    monkeypatch.setattr(module, "transform", lambda data, kind: compared.append(data) or real(data, kind))
    monkeypatch.setattr(module, "async_transform", module.async_transform)
    for_openai._adapt(module)
    assert [json.dumps(module.maybe_transform(*each)) for each in requests()] == expected
    assert [json.dumps(asyncio.run(module.async_maybe_transform(*each))) for each in requests()] == expected
    assert len(compared[0]["messages"]) == 2 and '"from"' in expected[-1]


def test_only_a_known_encoder_is_replaced():
    known = pytest.importorskip("openai._utils._json").openapi_dumps
    for encode in (known, None, lambda body: json.dumps(body).encode(), lambda body, option=1: known(body)):
        for_openai._adapt_encoder(release := SimpleNamespace(openapi_dumps=encode))
        assert (release.openapi_dumps is not encode) == (encode is known)
