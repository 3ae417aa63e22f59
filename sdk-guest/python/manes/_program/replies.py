"""The text of an answer in the body that a chat server sends to its page."""

import json
import re
from collections.abc import Iterator
from typing import Any

from manes._failure import Reject
from manes._program import activation

_FIELDS = ("answer", "response", "reply", "content", "message", "output", "text", "token", "delta")
#: The kinds of events with a piece of the text. Others are about tools or reasoning, or repeat the text.
_PIECES = ("chunk", "content", "delta", "response.output_text.delta", "text", "text-delta", "token")


def text_of(body: str, content_type: str) -> str:
    """Returns the whole body if its format is unknown."""
    lines = [line for line in body.split("\n") if line.strip()]
    if content_type.endswith("json"):
        return _text(_parsed(body))[1] or body
    if lines and all(re.match(r'[\da-k]:["[{]', line) for line in lines):
        texts = list(_numbered(lines))
        return (all(isinstance(text, str) for text in texts) and "".join(texts)) or _raw(body)
    if content_type != "text/event-stream":
        return body
    pieces = [piece for piece in _events(body) if piece[1]]
    # A last event with another field repeats the whole text.
    return "".join(text for field, text in pieces if field == pieces[0][0]) or _raw(body)


def _raw(stream: str) -> str:
    activation.warn_once("Manes finds no text in the reply of the app, so the result is its whole stream")
    return stream


def _parsed(text: str) -> Any:
    try:
        value = json.loads(text)
    except ValueError:
        return text
    return value if isinstance(value, dict | list | str) else text


def _numbered(lines: list[str]) -> Iterator[Any]:
    """Reads the stream of the AI SDK before version 5, such as ``0:"Hello"``."""
    for line in lines:
        if line[0] == "3":
            _fail(line[2:])
        if line[0] == "0":
            yield _parsed(line[2:])


def _events(body: str) -> Iterator[tuple[str, str]]:
    for event in body.replace("\r\n", "\n").split("\n\n"):
        data = "\n".join(re.findall(r"(?m)^data: ?(.*)$", event))
        [*_, kind] = ["message", *re.findall(r"(?m)^event: ?(.*)$", event)]
        if kind == "error":
            _fail(data)
        if kind in ("data", "message", *_PIECES) and data != "[DONE]":
            yield _text(_parsed(data))


def _text(value: Any) -> tuple[str, str]:
    """Returns the path of the field with the text, and that text."""
    match value:
        case str():
            return "", value
        case dict() if value.get("type") == "error" or value.get("error"):
            _fail(json.dumps(value))
        case {"type": str(kind)} if kind not in _PIECES:
            pass
        case {"choices": [first, *_]}:
            return _text(first)
        case dict():
            for name in _FIELDS:
                if (inner := _text(value.get(name)))[1]:
                    return f"{name}.{inner[0]}", inner[1]
    return "", ""


def _fail(error: str) -> None:
    raise Reject(f"the reply of the app has an error: {error}")
