"""The text of an answer in the body that a chat server sends to its page."""

import json
from collections.abc import Iterator
from typing import Any

from manes._failure import Reject

_FIELDS = ("answer", "response", "reply", "content", "message", "output", "text", "token", "delta")
#: The types of events with a piece of the text. Others are about tools or reasoning, or repeat the text.
_PIECES = ("chunk", "content", "delta", "response.output_text.delta", "text", "text-delta", "token")


def text_of(body: str, content_type: str) -> str:
    """Returns the whole body if its format is unknown."""
    lines = [line for line in body.split("\n") if line.strip()]
    try:
        if content_type.endswith("json"):
            return _text(json.loads(body)) or body
        if lines and all(line[1:2] == ":" and line[2:3] in '"[{' for line in lines):
            return "".join(_numbered(lines)) or body
        if content_type == "text/event-stream":
            data = (line[5:].strip() for line in lines if line.startswith("data:"))
            return "".join(_text(json.loads(each)) for each in data if each != "[DONE]") or body
    except ValueError:
        pass
    return body


def _numbered(lines: list[str]) -> Iterator[str]:
    """Reads the stream of the AI SDK before version 5, such as ``0:"Hello"``."""
    for line in lines:
        if line[0] == "3":
            raise Reject(f"the stream of the app has an error: {line[2:]}")
        if line[0] == "0":
            yield json.loads(line[2:])


def _text(value: Any) -> str:
    match value:
        case str():
            return value
        case {"type": "error"}:
            raise Reject(f"the stream of the app has an error: {json.dumps(value)}")
        case {"type": str(kind)} if kind not in _PIECES:
            return ""
        case {"choices": [first, *_]}:
            return _text(first)
        case dict():
            return next(filter(None, (_text(value.get(name)) for name in _FIELDS)), "")
    return ""
